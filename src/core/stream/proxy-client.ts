import { crc32 } from "../base/crc32.ts";
import { NumberMap } from "../base/number-map.ts";
import type { Done } from "../base/task.ts";
import { type Micros, mebibyte, millisecond, second } from "../base/units.ts";
import type { Clock } from "../io/clock.ts";
import type { Dlsn } from "./dlsn.ts";
import { StreamFault } from "./fault.ts";
import { checkPending } from "./invariants.ts";
import {
  isRejected,
  type ProxyLink,
  type ProxyNetwork,
  type ProxyOutcome,
  writeFault,
} from "./proxy-protocol.ts";

interface Write {
  readonly id: number;
  readonly route: Route;
  readonly payload: Uint8Array;
  readonly txid: bigint | undefined;
  readonly startedAt: Micros;
  sentAt: Micros;
  readonly done: Done<Dlsn>;
}

/** The ordered queue of writes to one stream. */
interface Route {
  readonly stream: string;
  waiting: Write[];
  /** The number of writes in flight. They are all on `link`. */
  sent: number;
  /** Writes that a proxy rejected. They are resent in order once nothing else is in flight. */
  rejected: Write[];
  attempt: number;
  /** The number of consecutive times that the stream's records were rejected. */
  redirects: number;
  notBefore: Micros;
  /** The error from the last proxy that rejected records without naming the owner. */
  reason: string;
  /** The stream's owner, as reported by a proxy. */
  owner: string | undefined;
  link: Link | undefined;
}

interface Link {
  readonly address: string;
  readonly startedAt: Micros;
  readonly link: ProxyLink;
  /** Writes in flight, by id. */
  readonly inFlight: NumberMap<Write>;
  isOpen: boolean;
  /** When the proxy last responded to any write. */
  heardAt: Micros;
}

export interface ProxyClientLimits {
  /** Total size of all unacknowledged records. */
  readonly pendingBytesMax: number;
  /** A record that no proxy has accepted within this time fails. It is certainly not written. */
  readonly acceptTimeout: Micros;
  /** A proxy that responds to no record for this long is abandoned. */
  readonly responseTimeout: Micros;
  /** The limit for one record while the proxy responds to others. It may have thousands of streams to open. */
  readonly backlogTimeout: Micros;
  readonly connectTimeout: Micros;
}

export const defaultProxyClientLimits: ProxyClientLimits = {
  pendingBytesMax: 64 * mebibyte,
  acceptTimeout: 30 * second,
  responseTimeout: 10 * second,
  backlogTimeout: 300 * second,
  connectTimeout: 3 * second,
};

const sweepEvery: Micros = 250 * millisecond;
/** A failed proxy is avoided for this long. */
const avoidTime: Micros = 2 * second;
const pauseMin: Micros = 20 * millisecond;
const pauseMax: Micros = second;
/** The client remembers the owners of this many streams without pending records. */
const idleRoutesMax = 100_000;

/**
 * Sends records to the proxy that owns their stream. The records of one stream are written in call order;
 * those that a proxy rejects go to the next one. A record that was in flight to a failed proxy may or may not
 * have been written, and is never resent.
 */
export class ProxyClient {
  private readonly clock: Clock;
  private readonly network: ProxyNetwork;
  private readonly limits: ProxyClientLimits;
  private readonly routes = new Map<string, Route>();
  /** The routes that had pending records at the last sweep, or since. Periodic work visits only these. */
  private readonly active = new Set<Route>();
  /** Above the attempts of all forgotten routes, which proxies may still remember. */
  private firstAttempt = 0;
  private readonly links = new Map<string, Link>();
  private readonly avoided = new Map<string, Micros>();
  private proxies: readonly string[] = [];
  private namespaceId: string | undefined;
  private ids = 0;
  private pending = 0;
  private pendingBytes = 0;
  private isSweeping = false;
  private isClosed = false;

  constructor(clock: Clock, network: ProxyNetwork, limits: ProxyClientLimits = defaultProxyClientLimits) {
    this.clock = clock;
    this.network = network;
    this.limits = limits;
  }

  /** Sets the current list of proxies, each as `host:port`, and the namespace that they must serve. */
  setProxies(proxies: readonly string[], namespaceId?: string): void {
    this.namespaceId = namespaceId;
    this.proxies = proxies;
    for (const route of this.active) this.pump(route);
  }

  /**
   * @param done receives the record's DLSN, or a fault whose `retry` indicates whether the record may have
   * been stored anyway.
   * @returns an id for `withdraw`; undefined if the record is refused.
   */
  write(stream: string, payload: Uint8Array, txid: bigint | undefined, done: Done<Dlsn>): number | undefined {
    if (this.isClosed) return this.refuse(done, new StreamFault("closed", "the client was closed"));
    const invalid = writeFault(stream, payload);
    if (invalid !== undefined) return this.refuse(done, invalid);
    if (!this.hasCapacity(payload.length))
      return this.refuse(
        done,
        new StreamFault("pending-full", `${this.pendingBytes} bytes are already waiting for proxies`),
      );
    this.ids += 1;
    this.pending += 1;
    this.pendingBytes += payload.length;
    const route = this.routeOf(stream);
    this.active.add(route);
    route.waiting.push({
      id: this.ids,
      route,
      payload,
      txid,
      startedAt: this.clock.monotonic(),
      sentAt: 0,
      done,
    });
    this.sweepSoon();
    this.pump(route);
    return this.ids;
  }

  private refuse(done: Done<Dlsn>, fault: StreamFault): undefined {
    this.clock.soon(() => done(fault, undefined as never));
  }

  /** Whether `write` would accept a record of this size now, instead of reporting `pending-full`. */
  hasCapacity(bytes: number): boolean {
    return this.pendingBytes + bytes <= this.limits.pendingBytesMax;
  }

  /**
   * Drops a record that no proxy has, without calling its callback.
   * @returns false if it is in flight or already completed.
   */
  withdraw(stream: string, id: number): boolean {
    const route = this.routes.get(stream);
    // A rejected record stays: its presence holds back later records until the next attempt.
    const at = route?.waiting.findIndex((write) => write.id === id) ?? -1;
    const [write] = at < 0 ? [] : (route?.waiting.splice(at, 1) ?? []);
    if (write === undefined) return false;
    this.pending -= 1;
    this.pendingBytes -= write.payload.length;
    return true;
  }

  private routeOf(stream: string): Route {
    const known = this.routes.get(stream);
    if (known !== undefined) return known;
    if (this.routes.size - this.active.size >= idleRoutesMax) this.forgetIdleRoutes();
    const route: Route = {
      stream,
      waiting: [],
      sent: 0,
      rejected: [],
      attempt: this.firstAttempt,
      redirects: 0,
      notBefore: 0,
      reason: "",
      owner: undefined,
      link: undefined,
    };
    this.routes.set(stream, route);
    return route;
  }

  private forgetIdleRoutes(): void {
    for (const route of this.routes.values()) {
      if (this.active.has(route)) continue;
      this.routes.delete(route.stream);
      this.firstAttempt = Math.max(this.firstAttempt, route.attempt + 1);
    }
  }

  private pump(route: Route): void {
    if (route.rejected.length > 0) {
      if (route.sent > 0) return;
      route.waiting = [...route.rejected.sort((a, b) => a.id - b.id), ...route.waiting];
      route.rejected = [];
      route.attempt += 1;
    }
    if (route.waiting.length === 0 || this.clock.monotonic() < route.notBefore) return;
    route.link ??= this.linkFor(route);
    const { link } = route;
    if (link?.isOpen !== true) return;
    const { stream, attempt } = route;
    for (const write of route.waiting.splice(0)) {
      write.sentAt = this.clock.monotonic();
      route.sent += 1;
      link.inFlight.set(write.id, write);
      link.link.send({ id: write.id, attempt, stream, txid: write.txid, payload: write.payload });
    }
  }

  /**
   * Picks the owner if it is known. Otherwise uses rendezvous hashing, so that all clients try the same proxy
   * first.
   */
  private linkFor({ stream, owner }: Route): Link | undefined {
    const now = this.clock.monotonic();
    const isAvoided = (address: string): boolean => (this.avoided.get(address) ?? 0) > now;
    if (owner !== undefined && !isAvoided(owner)) return this.linkTo(owner);
    const weight = (address: string): number => crc32(new TextEncoder().encode(`${stream} ${address}`));
    const [best] = this.proxies.filter((one) => !isAvoided(one)).sort((a, b) => weight(b) - weight(a));
    return best === undefined ? undefined : this.linkTo(best);
  }

  private linkTo(address: string): Link {
    const known = this.links.get(address);
    if (known !== undefined) return known;
    const link: Link = {
      address,
      startedAt: this.clock.monotonic(),
      inFlight: new NumberMap(),
      isOpen: false,
      heardAt: 0,
      link: this.network.dial(
        address,
        {
          opened: () => {
            link.isOpen = true;
            for (const route of this.active) if (route.link === link) this.pump(route);
          },
          answered: (id, outcome) => this.handleResponse(link, id, outcome),
          lost: (reason) => this.lost(link, reason),
          refused: (reason) => this.refused(link, reason),
        },
        this.namespaceId,
      ),
    };
    this.links.set(address, link);
    return link;
  }

  private handleResponse(link: Link, id: number, outcome: ProxyOutcome): void {
    link.heardAt = this.clock.monotonic();
    const write = id < 0 ? undefined : link.inFlight.get(id);
    if (write === undefined) return;
    const { route } = write;
    link.inFlight.delete(id);
    route.sent -= 1;
    if (isRejected(outcome)) {
      if ("fault" in outcome) route.reason = `: ${outcome.fault.message}`;
      if (route.rejected.length === 0)
        this.redirect(route, link, "owner" in outcome ? outcome.owner : undefined);
      route.rejected.push(write);
    } else if ("fault" in outcome) this.end(write, outcome.fault);
    else if ("dlsn" in outcome) {
      route.redirects = 0;
      route.reason = "";
      this.end(write, undefined, outcome.dlsn);
    }
    if (route.rejected.length === 0 || route.sent > 0) return;
    route.link = undefined;
    this.pump(route);
  }

  /** Sends the stream's records to another proxy, with exponential backoff while none accepts them. */
  private redirect(route: Route, from: Link, owner: string | undefined): void {
    route.owner = owner;
    if (owner === undefined) this.avoid(from.address);
    route.redirects += 1;
    if (route.redirects === 1 && owner !== undefined) return;
    route.notBefore = this.clock.monotonic() + Math.min(pauseMax, pauseMin << Math.min(route.redirects, 10));
    this.clock.at(route.notBefore, () => this.pump(route));
  }

  private avoid(address: string): void {
    this.avoided.set(address, this.clock.monotonic() + avoidTime);
  }

  private refused(link: Link, reason: string): void {
    for (const write of takeInFlight(link)) write.route.rejected.push(write);
    this.lost(link, reason);
  }

  private lost(link: Link, reason: string): void {
    if (this.links.get(link.address) !== link) return;
    this.links.delete(link.address);
    link.link.close();
    this.avoid(link.address);
    const why = `lost the connection to the proxy at ${link.address} before it responded: ${reason}`;
    const fault = new StreamFault("outcome-unknown", `${why}; the record may or may not be in the stream`);
    const unanswered = takeInFlight(link);
    const routes = [...this.routes.values()].filter((route) => route.link === link);
    for (const route of routes) {
      route.link = undefined;
      route.owner = undefined;
      route.reason = `: ${link.address}: ${reason}`;
    }
    for (const write of unanswered) this.end(write, fault);
    for (const route of routes) this.pump(route);
  }

  private end(write: Write, error: StreamFault | undefined, dlsn?: Dlsn): void {
    this.pending -= 1;
    this.pendingBytes -= write.payload.length;
    checkPending(this.pending, this.pendingBytes);
    write.done(error, dlsn as Dlsn);
  }

  private sweepSoon(): void {
    if (this.isSweeping) return;
    this.isSweeping = true;
    this.clock.at(this.clock.monotonic() + sweepEvery, () => {
      this.isSweeping = false;
      this.sweep();
      if (this.pending > 0) this.sweepSoon();
    });
  }

  private sweep(): void {
    const now = this.clock.monotonic();
    const { connectTimeout, acceptTimeout } = this.limits;
    for (const [address, until] of this.avoided) if (until <= now) this.avoided.delete(address);
    for (const link of [...this.links.values()]) {
      if (!link.isOpen && now - link.startedAt >= connectTimeout) this.lost(link, "it is unreachable");
      else if (this.isOverdue(link, now)) this.lost(link, "it does not respond");
    }
    for (const route of this.active) {
      const late = route.waiting.findLastIndex(({ startedAt }) => now - startedAt >= acceptTimeout);
      if (late >= 0) {
        const fault = new StreamFault("unavailable", this.whyNotAccepted(route));
        for (const write of route.waiting.splice(0, late + 1)) this.end(write, fault);
      }
      this.pump(route);
      if (!hasPending(route)) this.active.delete(route);
    }
  }

  private isOverdue({ inFlight, heardAt }: Link, now: Micros): boolean {
    if (inFlight.size === 0) return false;
    let oldest = now;
    for (const { sentAt } of inFlight.values()) oldest = Math.min(oldest, sentAt);
    const { responseTimeout, backlogTimeout } = this.limits;
    return now - Math.max(oldest, heardAt) >= responseTimeout || now - oldest >= backlogTimeout;
  }

  /** The known reason why a stream's records are still unacknowledged; undefined if none is pending. */
  whyWaiting(stream: string): string | undefined {
    const route = this.routes.get(stream);
    if (route === undefined || !hasPending(route)) return undefined;
    if (this.proxies.length === 0) return "no proxy is available";
    return route.reason === "" ? "no proxy has responded" : route.reason.slice(": ".length);
  }

  private whyNotAccepted({ reason }: Route): string {
    return this.proxies.length === 0
      ? "no proxy is available"
      : `no proxy accepted the record in time${reason}`;
  }

  /** Fails records in flight with `outcome-unknown`, and unsent ones with `closed`. */
  close(): void {
    this.isClosed = true;
    const unanswered = [...this.links.values()].flatMap(takeInFlight);
    for (const { link } of this.links.values()) link.close();
    this.links.clear();
    const fault = new StreamFault("closed", "the client was closed");
    const unknownOutcome = new StreamFault(
      "outcome-unknown",
      "the client was closed before a proxy responded",
    );
    for (const write of unanswered) this.end(write, unknownOutcome);
    for (const { rejected, waiting } of this.routes.values()) {
      // Empty the queues, because a backoff timer may still fire for this route.
      for (const write of [...rejected.splice(0), ...waiting.splice(0)]) this.end(write, fault);
    }
    this.routes.clear();
    this.active.clear();
  }
}

/** Removes a link's writes in flight. @returns them in call order. */
function takeInFlight({ inFlight }: Link): Write[] {
  const writes = inFlight.values();
  for (const { id, route } of writes) {
    inFlight.delete(id);
    route.sent -= 1;
  }
  return writes;
}

function hasPending({ waiting, sent, rejected }: Route): boolean {
  return waiting.length + sent + rejected.length > 0;
}
