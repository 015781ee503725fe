import { runSteps, type Task } from "../../../../core/base/task.ts";
import { kibibyte, type Micros, millisecond } from "../../../../core/base/units.ts";
import { pause } from "../../../../core/io/pause.ts";
import { Dice } from "../../../engine/dice.ts";
import type { ClientHost } from "../../../engine/scenario.ts";
import { type ClientWorld, type Credentials, connectFrame, noSession, SessionLink } from "./link.ts";

/** More than a server admits at once, so that the writes of its other clients wait. */
const largeData = new Uint8Array(64 * kibibyte);
const timeoutsMs = [1_500, 3_000, 3_000];
const poll: Micros = 50 * millisecond;

/**
 * A client that only collects leases, which its links record. It often abandons a session, because a resume would
 * hide that the leader was about to expire it early.
 */
export class LeaseHolder {
  readonly name: string;
  hasEnded = false;
  private readonly world: ClientWorld;
  private readonly host: ClientHost;
  private readonly dice: Dice;
  private session: Credentials = noSession;
  private timeout: Micros = 0;
  /** The links that are still open. */
  private readonly links = new Set<SessionLink>();
  private isEnding = false;

  constructor(world: ClientWorld, host: ClientHost) {
    this.name = host.name;
    this.world = world;
    this.host = host;
    this.dice = new Dice((key) => host.random.draw("act", key));
  }

  start(): void {
    runSteps(this.live());
  }

  /** Closes a session, which shows that writes commit again, and then stops. */
  end(): void {
    this.isEnding = true;
  }

  private *live(): Task<void> {
    const { dice } = this;
    while (!this.hasEnded) {
      const link = this.open();
      for (let polls = 0; polls < 30 && link.session === 0n && this.links.has(link); polls++)
        yield* pause(this.host.clock, poll);
      if (link.session !== 0n) yield* this.isEnding ? this.close(link) : this.use(link);
      this.disconnect(link);
      if (dice.oneIn(2)) this.session = noSession;
      yield* pause(this.host.clock, dice.below(200 * millisecond));
    }
  }

  private *close(link: SessionLink): Task<void> {
    link.send({ op: "closeSession" });
    yield* this.awaitResponses(link);
    this.hasEnded = link.inFlight === 0;
  }

  private *use(link: SessionLink): Task<void> {
    const { dice } = this;
    do {
      yield* dice.weighted([
        [1, () => this.ping(link)],
        [3, () => this.returnFromSilence(link)],
        [4, () => this.write(link)],
        [4, () => this.abandonResume(link)],
      ]);
    } while (this.links.has(link) && link.inFlight === 0 && !this.isEnding && dice.oneIn(2));
  }

  private *ping(link: SessionLink, count = this.dice.between(1, 5)): Task<void> {
    for (let left = count; left > 0 && this.links.has(link); left--) {
      yield* pause(this.host.clock, this.dice.below(this.timeout / 4));
      link.send({ op: "ping" });
    }
    yield* this.awaitResponses(link);
  }

  /** Its server reports a silence of half the timeout. */
  private *returnFromSilence(link: SessionLink): Task<void> {
    yield* pause(this.host.clock, this.dice.between(0.5 * this.timeout, 0.7 * this.timeout));
    yield* this.ping(link);
  }

  /** Once its server stalls, it fills the window of admission, so that its last write waits while it is silent. */
  private *write(link: SessionLink): Task<void> {
    // They fail, so the state stays small.
    const send = (data: Uint8Array | null): void =>
      link.send({ op: "setData", path: "/absent", data, version: -1 });
    for (let left = 4; left > 0 && link.inFlight === 0 && this.links.has(link); left--) {
      send(null);
      yield* pause(this.host.clock, 300 * millisecond);
    }
    if (link.inFlight === 0) return;
    send(largeData);
    send(null);
    yield* this.awaitResponses(link);
    yield* this.ping(link, 1);
  }

  /** To the servers, this is an earlier attempt to reconnect that arrives late. */
  private *abandonResume(link: SessionLink): Task<void> {
    const abandoned = this.open();
    yield* pause(this.host.clock, this.dice.below(50 * millisecond));
    this.disconnect(abandoned);
    // The first connection stays open only if its server has not applied the resume.
    for (let left = 6; left > 0 && this.links.has(link); left--) {
      link.send({ op: "ping" });
      yield* pause(this.host.clock, 200 * millisecond);
    }
  }

  private *awaitResponses(link: SessionLink): Task<void> {
    const deadline = this.world.now() + 1.5 * this.timeout;
    while (link.inFlight > 0 && this.links.has(link) && this.world.now() < deadline)
      yield* pause(this.host.clock, poll);
  }

  private open(): SessionLink {
    const { dice, world } = this;
    const options = { lastZxid: 0, timeoutMs: dice.pick(timeoutsMs), hasReadOnlyFlag: true };
    const first = { address: dice.pick(world.servers), frame: connectFrame(this.session, options) };
    const link: SessionLink = new SessionLink(world, this.host, first, {
      connected: (session, timeoutMs) => {
        this.session = session ?? noSession;
        if (session !== undefined) this.timeout = timeoutMs * millisecond;
      },
      responded: () => undefined,
      closed: () => this.links.delete(link),
    });
    this.links.add(link);
    return link;
  }

  private disconnect(link: SessionLink): void {
    link.wire.close();
    this.links.delete(link);
  }
}
