import { type Micros, millisecond, second } from "../../../../core/base/units.ts";
import type { Timer } from "../../../../core/io/clock.ts";
import type { Address } from "../../../../core/io/network.ts";
import { Dice } from "../../../engine/dice.ts";
import type { ClientHost } from "../../../engine/scenario.ts";
import { superCredentials } from "../model/acls.ts";
import { readBytes } from "../model/fields.ts";
import { type Request, type Sasl, sessionName } from "../model/requests.ts";
import { type ClientWorld, type Credentials, connectFrame, noSession, SessionLink } from "./link.ts";
import { RequestGenerator } from "./request-generator.ts";

/**
 * - `busy`: pipelines requests of every kind.
 * - `reader`: never writes, so it does not notice that its server is cut off from the others. It often abandons
 *   its session with a lost connection, so that the leader never learns of its last reads.
 * - `idle`: falls silent or disconnects for about as long as its session timeout.
 */
export type Temperament = "busy" | "reader" | "idle";

export interface ParticipantOptions {
  readonly temperament: Temperament;
  readonly hasLargeZnodes: boolean;
  readonly tick: Micros;
  readonly isIdle: () => boolean;
  /** Servers disconnect it unless it logs in first. */
  readonly needsLogin: boolean;
}

const inFlightMax = 48;
/** Some are outside the range that servers grant. */
const timeoutsMs = [0, 1_500, 1_800, 2_400, 60_000];

/** A client with one session at a time. Each action returns the time until the next one. */
export class Participant {
  readonly name: string;
  hasEnded = false;
  private readonly world: ClientWorld;
  private readonly host: ClientHost;
  private readonly options: ParticipantOptions;
  private readonly dice: Dice;
  private readonly requests: RequestGenerator;
  private session: Credentials = noSession;
  private timeout: Micros = 2 * second;
  private lastZxid = 0;
  private link: SessionLink | undefined;
  private timer: Timer | undefined;
  /** Until then it sends only pings. */
  private pingsUntil: Micros = 0;
  /** If it is still silent at this time, it returns at the leader's next check for silent sessions. */
  private racesExpiryFrom: Micros | undefined;
  /** What an idle client does after its silence, if it is still connected. */
  private planned: ((link: SessionLink) => Micros) | undefined;
  private afterLogin: (() => void) | undefined;
  private leavesOnceConnected = false;
  private isEnding = false;

  constructor(world: ClientWorld, host: ClientHost, options: ParticipantOptions) {
    this.name = host.name;
    this.world = world;
    this.host = host;
    this.options = options;
    this.dice = new Dice((key) => host.random.draw("act", key));
    this.requests = new RequestGenerator(this.dice, () => world.history.latest, options.hasLargeZnodes);
  }

  start(): void {
    this.actAfter(0);
  }

  /** Closes its session, which shows that writes commit again, and then stops. */
  end(): void {
    this.isEnding = true;
    this.actAfter(0);
  }

  expiryCheckIn(span: Micros): void {
    if (this.racesExpiryFrom === undefined || this.world.now() + span < this.racesExpiryFrom || this.isEnding)
      return;
    this.racesExpiryFrom = undefined;
    this.timer?.cancel();
    this.timer = this.after(span - this.dice.below(12 * millisecond), () => {
      const { link, requests } = this;
      link?.send(this.dice.oneIn(2) ? requests.write() : requests.read());
      this.actAfter(link === undefined ? 0 : 100 * millisecond);
    });
  }

  private after(span: Micros, run: () => void): Timer {
    const { clock } = this.host;
    return clock.at(clock.monotonic() + Math.floor(span), run);
  }

  private actAfter(span: Micros): void {
    this.timer?.cancel();
    if (!this.hasEnded) this.timer = this.after(span, () => this.actAfter(this.act()));
  }

  private act(): Micros {
    const { link, dice, planned } = this;
    const now = this.world.now();
    this.planned = undefined;
    this.racesExpiryFrom = undefined;
    if (link === undefined) return this.connect(dice.pick(this.world.servers));
    if (now - (link.waitingSince ?? now) > (this.timeout * 2) / 3) {
      this.maybeAbandon();
      return this.disconnect(0);
    }
    // It sometimes gives up on a slow server early.
    if (link.session === 0n) return dice.oneIn(6) && !this.isEnding ? this.disconnect(0) : 100 * millisecond;
    if (this.isEnding) {
      link.send(link.inFlight === 0 ? { op: "closeSession" } : { op: "ping" });
      return 200 * millisecond;
    }
    if (now < this.pingsUntil || this.options.isIdle() || link.inFlight >= inFlightMax) {
      link.send({ op: "ping" });
      return this.timeout / 3;
    }
    if (this.options.temperament === "idle") return planned?.(link) ?? this.actIdle(link);
    const think = dice.below(120 * millisecond);
    return dice.weighted([
      [150, () => this.send(link, 1, think)],
      [24, () => this.send(link, dice.between(2, 8), think)],
      [4, () => this.send(link, dice.between(9, 24), think)],
      [2, () => this.readAfterSync(link, think)],
      [1, () => this.stopReading(link)],
      [this.options.temperament === "busy" ? 2 : 0, () => this.move(link)],
      [this.options.temperament === "busy" ? 2 : 0, () => this.leave(link)],
      [1, () => (dice.oneIn(2) ? this.onlyPing() : this.fallSilent(this.timeout * 0.6))],
    ]);
  }

  private actIdle(link: SessionLink): Micros {
    const { dice, timeout } = this;
    const nearExpiry = (): Micros => {
      if (dice.oneIn(4)) return timeout + dice.between(-0.2 * this.options.tick, 1.1 * this.options.tick);
      this.racesExpiryFrom = this.world.now() + timeout + 30 * millisecond;
      return timeout + 2 * this.options.tick;
    };
    const anyTime = (): Micros => dice.between(0.2 * timeout, 1.5 * timeout);
    const sendThen = (span: Micros): Micros => {
      link.send(dice.oneIn(2) ? this.requests.write() : this.requests.read());
      for (const request of dice.list(2, () => this.requests.setWatches(this.lastZxid))) link.send(request);
      return this.send(link, dice.below(4), this.fallSilent(span));
    };
    const afterSilence = (action: (link: SessionLink) => Micros): Micros => {
      this.planned = action;
      return sendThen(dice.between(0.5 * timeout, 0.8 * timeout));
    };
    return dice.weighted([
      [3, () => afterSilence((same) => this.reconnectBriefly(same))],
      [3, () => afterSilence((same) => this.overflowHeldResponses(same))],
      [4, () => sendThen(nearExpiry())],
      [3, () => sendThen(anyTime())],
      [4, () => sendThen(dice.between(0.25 * timeout, 0.5 * timeout))],
      [2, () => this.send(link, 1, dice.below(200 * millisecond))],
      [2, () => this.disconnect(dice.oneIn(2) ? nearExpiry() : anyTime())],
      [3, () => this.disconnect(0) + this.connect(link.address)],
      [2, () => this.move(link)],
      [1, () => this.onlyPing()],
      [1, () => this.leave(link)],
    ]);
  }

  /** The connect response renews its lease, but the server may yet report the silence of the old connection. */
  private reconnectBriefly({ address }: SessionLink): Micros {
    const next = this.disconnect(0) + this.connect(address);
    this.leavesOnceConnected = true;
    return next;
  }

  /** After a silence, a follower holds back its responses until it has committed a heartbeat. */
  private overflowHeldResponses(link: SessionLink): Micros {
    link.send({ op: "ping" });
    link.send(this.requests.overflowingWatches(this.lastZxid));
    return 200 * millisecond;
  }

  private send(link: SessionLink, count: number, next: Micros): Micros {
    const { requests, options } = this;
    for (let n = 0; n < count; n++)
      link.send(options.temperament === "reader" ? requests.read() : requests.any());
    return next;
  }

  private readAfterSync(link: SessionLink, next: Micros): Micros {
    if (this.options.temperament === "busy") link.send(this.requests.sync());
    for (const request of this.dice.list(12, () => this.requests.read())) link.send(request);
    return next;
  }

  private onlyPing(): Micros {
    this.pingsUntil = this.world.now() + 2 * this.timeout;
    return 0;
  }

  private fallSilent(span: Micros): Micros {
    const values = { ms: Math.floor(span / millisecond) };
    this.host.events.emit({ action: "falls silent in", about: [sessionName(this.session.id)], values });
    return span;
  }

  /** Responses pile up at the server. */
  private stopReading(link: SessionLink): Micros {
    link.wire.pause();
    this.after(this.dice.below(second), () => link.wire.resume());
    return this.send(link, 24, 0);
  }

  /** Resumes the session on a second connection, while the first one is still sending. */
  private move(old: SessionLink): Micros {
    const { dice } = this;
    const next = this.connect(dice.pick(this.world.servers));
    for (let n = 0; n < 4; n++)
      this.after(dice.below(25 * millisecond), () => old.send(this.requests.write()));
    this.after(dice.between(25 * millisecond, this.timeout), () => old.wire.close());
    return next;
  }

  /** Ends the connection in one of several ways, with requests in flight. */
  private leave(link: SessionLink): Micros {
    const { dice } = this;
    this.send(link, dice.below(4), 0);
    const last = (request: Request): Micros => {
      link.send(request);
      return this.send(link, dice.below(3), 100 * millisecond);
    };
    return dice.weighted([
      [4, () => last({ op: "closeSession" })],
      [1, () => last({ op: "unknown" })],
      [2, () => this.disconnect(dice.below(300 * millisecond))],
      [
        1,
        () => {
          // The application has crashed and restarted.
          this.session = noSession;
          return this.disconnect(0);
        },
      ],
      [
        3,
        () => {
          if (dice.oneIn(3)) link.wire.send(new Uint8Array(dice.below(8)));
          else link.wire.end();
          this.link = undefined;
          this.after(second, () => link.wire.close());
          return 150 * millisecond;
        },
      ],
    ]);
  }

  private maybeAbandon(): void {
    if (this.options.temperament === "reader" && !this.dice.oneIn(4)) this.session = noSession;
  }

  private disconnect(span: Micros): Micros {
    this.link?.wire.close();
    this.link = undefined;
    if (this.session !== noSession)
      this.host.events.emit({ action: "disconnects from", about: [sessionName(this.session.id)] });
    return span;
  }

  private connect(address: Address): Micros {
    const { dice, lastZxid } = this;
    this.leavesOnceConnected = false;
    this.afterLogin = undefined;
    const frame = connectFrame(this.session, {
      lastZxid,
      timeoutMs: dice.pick(timeoutsMs),
      hasReadOnlyFlag: dice.oneIn(2),
    });
    const link: SessionLink = new SessionLink(
      this.world,
      this.host,
      { address, frame },
      {
        connected: (session, timeoutMs) => {
          if (link === this.link) this.connected(link, session, timeoutMs);
        },
        responded: (request, zxid, record) => {
          const { op } = request;
          this.lastZxid = Math.max(this.lastZxid, zxid);
          if (op === "sasl" && record !== undefined && link === this.link)
            this.continueLogin(link, request, readBytes(record));
          if (op !== "closeSession" || link !== this.link) return;
          this.session = noSession;
          this.hasEnded = this.isEnding;
          this.actAfter(this.disconnect(dice.below(200 * millisecond)));
        },
        closed: () => {
          if (link !== this.link) return;
          this.link = undefined;
          this.maybeAbandon();
          // An idle client notices only when it wakes up.
          if (this.options.temperament !== "idle") this.actAfter(dice.below(200 * millisecond));
        },
      },
    );
    this.link = link;
    return 100 * millisecond;
  }

  private connected(link: SessionLink, session: Credentials | undefined, timeoutMs: number): void {
    const { dice } = this;
    const isResumed = this.session !== noSession;
    this.session = session ?? noSession;
    if (session === undefined) return this.actAfter(this.disconnect(0));
    this.timeout = timeoutMs * millisecond;
    if (this.leavesOnceConnected && !this.isEnding) return this.actAfter(this.disconnect(0.9 * this.timeout));
    if (this.options.temperament === "idle" && isResumed && !this.isEnding && dice.oneIn(2))
      return this.actAfter(this.fallSilent(dice.between(0.7 * this.timeout, 1.1 * this.timeout)));
    if (this.options.needsLogin ? dice.oneIn(8) : !dice.oneIn(3)) return this.begin(link, isResumed);
    this.afterLogin = () => this.begin(link, isResumed);
    link.send({ op: "sasl" });
    this.actAfter(this.timeout / 3);
  }

  private continueLogin(link: SessionLink, { response }: Sasl, token: Uint8Array | null): void {
    if (token !== null && response === undefined) return link.send(this.requests.saslResponse(token));
    const { afterLogin } = this;
    this.afterLogin = undefined;
    afterLogin?.();
  }

  private begin(link: SessionLink, isResumed: boolean): void {
    const { dice, requests } = this;
    // The superuser also removes the znodes that no other client may.
    if (dice.oneIn(4)) link.send({ op: "auth", scheme: "digest", credentials: superCredentials });
    for (const request of dice.list(2, () => requests.auth())) link.send(request);
    if (isResumed) link.send(requests.setWatches(this.lastZxid));
    this.actAfter(0);
  }
}
