import { NumberMap } from "../base/number-map.ts";
import type { Done } from "../base/task.ts";
import { type Micros, mebibyte, millisecond, second } from "../base/units.ts";
import type { Clock, Timer } from "../io/clock.ts";
import { requestOverheadBytes } from "../io/delay-window.ts";
import { type Random, secretBytes } from "../io/random.ts";
import type { Dlsn } from "./dlsn.ts";
import { StreamFault } from "./fault.ts";
import { checkPending } from "./invariants.ts";
import { LinkWindow } from "./link-window.ts";
import { ProxyDirectory } from "./proxy-directory.ts";
import { isRetried, type ProxyNetwork, type ProxyOutcome, writeFault } from "./proxy-protocol.ts";
import { type Link, Route, type Write } from "./proxy-route.ts";

export interface ProxyClientLimits {
  /** Total size of all unacknowledged records. */
  readonly pendingBytesMax: number;
  /** A record fails if no proxy has accepted it, or any other of its stream, for this long. */
  readonly acceptTimeout: Micros;
  /** A proxy that responds to no record for this long is abandoned. */
  readonly responseTimeout: Micros;
  /** The limit for one record while the proxy responds to others. It may have thousands of streams to open. */
  readonly backlogTimeout: Micros;
  readonly connectTimeout: Micros;
}

export const defaultProxyClientLimits: ProxyClientLimits = {
  pendingBytesMax: 320 * mebibyte,
  acceptTimeout: 30 * second,
  responseTimeout: 10 * second,
  backlogTimeout: 300 * second,
  connectTimeout: 3 * second,
};

const sweepEvery: Micros = 250 * millisecond;
/** A silent proxy is pinged after half a second, and abandoned two seconds later. */
const silentSweeps = { ping: 2, max: 10 };
/** A proxy cannot respond, even to a ping, until a record has arrived. This assumes a link of 0.8 Mbit/s. */
const sendingTimePerByte: Micros = 10;
/** Streams wait this long for a new connection to a proxy that was unreachable. */
const redialSweepsMax = 2;
/** A session that is unused for this long is renewed, because the stream forgets idle clients. */
const sessionIdleMax: Micros = 60 * second;
/** Each character has six random bits. */
const writerIdLength = 16;
const slownessMemory: Micros = 300 * second;
const slownessFactor = 6;
const pauseStep: Micros = 10 * millisecond;
const pauseMax: Micros = second;
/** The client remembers the owners of this many streams without pending records. */
const idleRoutesMax = 100_000;

/**
 * Sends records to the proxy that owns their stream. The records of one stream are written in call order;
 * those that a proxy rejects go to the next one. So do those in flight to a failed proxy, provided that both
 * proxies deduplicate.
 */
export class ProxyClient {
  /** Why the list of proxies is empty, if the caller knows. `setProxies` clears it. */
  whyNoProxies: string | undefined;
  private readonly clock: Clock;
  private readonly network: ProxyNetwork;
  private readonly limits: ProxyClientLimits;
  private readonly routes = new Map<string, Route>();
  /** The routes that had pending records at the last sweep, or since. Periodic work visits only these. */
  private readonly active = new Set<Route>();
  /** Above the attempts of all forgotten routes, which proxies may still remember. */
  private firstAttempt = 0;
  private readonly links = new Map<string, Link>();
  private readonly proxies: ProxyDirectory;
  private readonly writer: string;
  private namespaceId: string | undefined;
  private ids = 0;
  private pending = 0;
  private pendingBytes = 0;
  /**
   * A proxy that answered pings has timed out, so the disks may be slow. Until this time, the timeout is longer.
   * Otherwise each owner would be deposed before it has opened the stream.
   */
  private slowUntil: Micros = 0;
  private isSweeping = false;
  /** Those that have not fired. `close` cancels them, because they would keep the process alive. */
  private readonly timers = new Set<Timer>();
  private isClosed = false;

  /** @param ports `random` determines the client's id, so no two clients may share it. */
  constructor(
    { clock, random }: { readonly clock: Clock; readonly random: Random },
    network: ProxyNetwork,
    limits: ProxyClientLimits = defaultProxyClientLimits,
  ) {
    this.clock = clock;
    this.network = network;
    this.limits = limits;
    this.proxies = new ProxyDirectory(clock);
    const id = secretBytes(random, "stream.writer", writerIdLength);
    this.writer = String.fromCharCode(...id.map((byte) => "0".charCodeAt(0) + (byte % 64)));
  }

  /** Sets the current list of proxies, each as `host:port`, and the namespace that they must serve. */
  setProxies(proxies: readonly string[], namespaceId?: string): void {
    this.namespaceId = namespaceId;
    this.whyNoProxies = undefined;
    this.proxies.addresses = proxies;
    for (const route of this.active) this.pump(route);
  }

  /**
   * @param done receives the record's DLSN, or a fault whose `retry` indicates whether the record may have
   * been stored anyway.
   * @param timeout for how long the caller waits. The caller enforces it, with `withdraw`. A record that could not
   * finish in time fails with `pending-full`, before it is sent.
   * @returns an id for `withdraw`; undefined if the record is refused.
   */
  write(
    stream: string,
    payload: Uint8Array,
    txid: bigint | undefined,
    done: Done<Dlsn>,
    timeout?: Micros,
  ): number | undefined {
    if (this.isClosed) return this.refuse(done, new StreamFault("closed", "the client was closed"));
    const invalid = writeFault(stream, payload);
    if (invalid !== undefined) return this.refuse(done, invalid);
    if (!this.hasCapacity(payload.length))
      return this.refuse(
        done,
        new StreamFault("pending-full", `${this.pendingBytes} bytes are already waiting for proxies`),
      );
    const startedAt = this.clock.monotonic();
    if (timeout !== undefined && !this.admits(stream, timeout)) return this.refuse(done, overloaded(stream));
    const id = ++this.ids;
    this.pending += 1;
    this.pendingBytes += payload.length;
    const route = this.routeOf(stream);
    this.active.add(route);
    if (!route.hasPending) {
      if (route.unreachable !== undefined && !this.isUnreachable(route.unreachable))
        route.unreachable = undefined;
      if (startedAt - route.lastWriteAt >= sessionIdleMax) {
        route.session = "";
        route.isServed = false;
      }
    }
    route.lastWriteAt = startedAt;
    const sequence = route.nextSequence++;
    const bytes = payload.length + requestOverheadBytes;
    route.push({
      id,
      sequence,
      route,
      payload,
      txid,
      bytes,
      startedAt,
      timeout,
      ticket: undefined,
      isInDoubt: false,
      done,
    });
    this.sweepSoon();
    this.pump(route);
    return id;
  }

  private admits(stream: string, timeout: Micros): boolean {
    const route = this.routes.get(stream);
    const window = route?.awaitedWindow;
    if (route === undefined || window === undefined) return true;
    const bytesAhead = Math.min(
      window.bytesAheadOf(route),
      this.pendingBytes + this.pending * requestOverheadBytes,
    );
    return window.delays.admits(bytesAhead, timeout, this.clock.monotonic());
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
   * @returns false if it is in flight, may have been stored, or is already completed.
   */
  withdraw(stream: string, id: number): boolean {
    // A rejected record stays: its presence holds back later records until the next attempt.
    const write = this.routes.get(stream)?.withdraw(id);
    if (write === undefined) return false;
    this.settle(write);
    return true;
  }

  private routeOf(stream: string): Route {
    const known = this.routes.get(stream);
    if (known !== undefined) return known;
    if (this.routes.size - this.active.size >= idleRoutesMax) this.forgetIdleRoutes();
    // No sequence number exceeds its record's id, so this is above those of a forgotten route.
    const route = new Route(stream, { attempt: this.firstAttempt, sequence: this.ids });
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

  /** @param turn the window that has given the route a turn. */
  private pump(route: Route, turn?: LinkWindow): void {
    if (route.rejected.length > 0) {
      if (route.sent > 0) return;
      this.startAttempt(route);
    }
    if (!route.hasWaiting || route.isStalled || this.clock.monotonic() < route.notBefore) return;
    route.link ??= this.linkFor(route);
    const { link } = route;
    if (link?.isOpen !== true) return;
    if (route.awaitedWindow !== link.window) this.send(route, link, turn === link.window);
  }

  /** Sends the waiting records for which there is room. */
  private send(route: Route, link: Link, hasTurn: boolean): void {
    const { writer } = this;
    const { window } = link;
    const { stream, attempt, session, firstPending, unreachable, sentBytes } = route;
    const now = this.clock.monotonic();
    const isProbing = !route.isServed;
    let late: Write[] | undefined;
    while (route.hasWaiting && !(isProbing && route.sent > 0)) {
      if (!window.allows(hasTurn ? route.sentBytes - sentBytes : undefined)) {
        window.awaitTurn(route);
        break;
      }
      const write = route.shift() as Write;
      const { id, sequence, txid, payload, startedAt, timeout } = write;
      if (
        timeout !== undefined &&
        !write.isInDoubt &&
        !window.delays.canFinish(startedAt, startedAt + timeout, now)
      ) {
        late ??= [];
        late.push(write);
        continue;
      }
      const origin = { writer, sequence, firstPending, session };
      window.sent(write, now);
      link.inFlight.set(id, write);
      link.link.send({ id, attempt, stream, txid, payload, origin, unreachable });
    }
    if (late !== undefined) this.fail(late, overloaded(stream));
  }

  private giveTurns({ window }: Link): void {
    for (let route = window.nextTurn(); route !== undefined; route = window.nextTurn())
      this.pump(route, window);
  }

  /** Queues the rejected records again, with exponential backoff while no proxy accepts them. */
  private startAttempt(route: Route): void {
    const { pause, nextSession } = route;
    route.putBack(route.rejected.sort((a, b) => a.id - b.id));
    route.rejected = [];
    route.attempt += 1;
    route.link = undefined;
    route.nextSession = undefined;
    route.isServed = nextSession !== undefined;
    const isFirstSession = route.isServed && route.session === "";
    if (!isFirstSession) {
      route.notBefore = this.clock.monotonic() + pause;
      route.pause = Math.min(pauseMax, pause + (pause >> 1) + pauseStep);
      if (pause > 0) this.at(route.notBefore, () => this.pump(route));
    }
    if (nextSession !== undefined) {
      route.session = nextSession;
      this.abandonDoubts(route, `stream ${route.stream} no longer shows which records of this client it has`);
    } else if (pause > 0) this.expire(route);
  }

  /** Fails the records that cannot be resent safely. */
  private abandonDoubts(route: Route, why: string): void {
    const writes = route.take(isInDoubt);
    if (writes.length > 0)
      this.fail(
        writes,
        new StreamFault("unavailable", `a proxy failed to acknowledge the record, and ${why}`),
      );
  }

  private linkFor(route: Route): Link | undefined {
    const { proxies } = this;
    const { stream, owner, refusals } = route;
    if (owner !== undefined) {
      if (!this.isUnreachable(owner)) return this.linkTo(owner);
      route.unreachable = owner;
      route.owner = undefined;
    }
    const isOther = (address: string): boolean => address !== route.unreachable;
    const preferred = route.unreachable === undefined ? undefined : proxies.pick(stream, isOther, refusals);
    const best = preferred ?? proxies.pick(stream, () => true, refusals);
    return best === undefined ? undefined : this.linkTo(best);
  }

  private isUnreachable(address: string): boolean {
    const link = this.links.get(address);
    return this.proxies.isUnreachable(address) || (link !== undefined && isStillSilent(link));
  }

  private linkTo(address: string): Link {
    const known = this.links.get(address);
    if (known !== undefined) return known;
    const link: Link = {
      address,
      startedAt: this.clock.monotonic(),
      inFlight: new NumberMap(),
      window: new LinkWindow(),
      isOpen: false,
      isRedial: this.proxies.wasUnreachable(address),
      heardAt: 0,
      silentSweeps: 0,
      link: this.network.dial(
        address,
        {
          resolving: () => {
            link.startedAt = this.clock.monotonic();
          },
          opened: () => {
            link.isOpen = true;
            link.silentSweeps = 0;
            for (const route of this.active) if (route.link === link) this.pump(route);
          },
          answered: (id, outcome) => this.handleResponse(link, id, outcome),
          // A connection that has worked is dialled again before its proxy counts as unreachable.
          lost: (reason) => this.lost(link, reason, link.heardAt === 0),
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
    link.silentSweeps = 0;
    const write = id < 0 ? undefined : link.inFlight.get(id);
    if (write === undefined) return;
    const { route } = write;
    const wasStalled = route.isStalled;
    link.inFlight.delete(id);
    link.window.ended(write, "dlsn" in outcome, link.heardAt);
    route.unreachable = undefined;
    if (isRetried(outcome, true)) {
      if ("fault" in outcome && outcome.fault.retry === "unknown") route.markInDoubt(write);
      if (route.rejected.length === 0) this.redirect(route, link, outcome);
      route.rejected.push(write);
    } else {
      route.isServed = true;
      if ("fault" in outcome) this.fail([write], outcome.fault);
      else if ("dlsn" in outcome) this.acknowledge(write, link, outcome.dlsn);
    }
    if (route.sent === 0 || wasStalled) this.pump(route);
    this.giveTurns(link);
  }

  /** Chooses where the next attempt goes, by the first rejection of this one. */
  private redirect(route: Route, { address }: Link, outcome: ProxyOutcome): void {
    route.owner = "owner" in outcome ? outcome.owner : address;
    if ("session" in outcome) route.nextSession = outcome.session;
    if (!("fault" in outcome)) return;
    route.reason = `: ${outcome.fault.message}`;
    if (outcome.fault.code === "pending-full") return;
    route.owner = undefined;
    route.refusals ??= new Map();
    route.refusals.set(address, this.clock.monotonic());
    this.proxies.recordFailure(address, false);
  }

  private refused(link: Link, reason: string): void {
    for (const write of takeInFlight(link)) write.route.rejected.push(write);
    this.lost(link, reason);
  }

  private lost(link: Link, reason: string, isUnreachable = true): void {
    const { address } = link;
    if (this.links.get(address) !== link) return;
    this.links.delete(address);
    link.link.close();
    if (isUnreachable) this.proxies.recordFailure(address, true);
    const unanswered = takeInFlight(link);
    const routes = [...this.routes.values()].filter((route) => route.link === link);
    for (const route of routes) {
      route.link = undefined;
      route.isServed = false;
      route.reason = `: ${address}: ${reason}`;
      // By the next write, the stream has probably moved, and dialling a dead host takes long.
      if (!route.hasPending) route.owner = undefined;
      // If it does own the stream, the next proxy need not redirect the client to it first.
      if (isUnreachable && route.owner === undefined) route.unreachable ??= address;
    }
    for (const write of unanswered) {
      write.route.markInDoubt(write);
      write.route.rejected.push(write);
    }
    for (const route of routes) this.pump(route);
  }

  private acknowledge(write: Write, { address }: Link, dlsn: Dlsn): void {
    const { route } = write;
    route.acknowledgedAt = this.clock.monotonic();
    if (route.rejected.length === 0) {
      route.owner = address;
      route.refusals = undefined;
      route.pause = 0;
      route.reason = "";
    }
    this.settle(write);
    write.done(undefined, dlsn);
  }

  private fail(writes: readonly Write[], fault: StreamFault): void {
    const doubt = writes.some(isInDoubt) ? unknownOutcome(fault.message) : fault;
    // A callback may write again, so the route must be consistent first.
    for (const write of writes) this.settle(write);
    for (const write of writes) write.done(write.isInDoubt ? doubt : fault, undefined as never);
  }

  private settle(write: Write): void {
    write.route.settle(write);
    this.pending -= 1;
    this.pendingBytes -= write.payload.length;
    checkPending(this.pending, this.pendingBytes);
  }

  private at(deadline: Micros, fire: () => void): void {
    if (this.isClosed) return;
    const timer = this.clock.at(deadline, () => {
      this.timers.delete(timer);
      fire();
    });
    this.timers.add(timer);
  }

  private sweepSoon(): void {
    if (this.isSweeping) return;
    this.isSweeping = true;
    this.at(this.clock.monotonic() + sweepEvery, () => {
      this.isSweeping = false;
      this.sweep();
      if (this.pending > 0) this.sweepSoon();
    });
  }

  private sweep(): void {
    const now = this.clock.monotonic();
    const { connectTimeout } = this.limits;
    for (const link of [...this.links.values()]) {
      if (!link.isOpen && now - link.startedAt >= connectTimeout) this.lost(link, "it is unreachable");
      else if (this.isOverdue(link, now)) {
        this.slowUntil = now + slownessMemory;
        this.lost(link, "it does not respond");
      } else if (checkSilence(link)) this.lost(link, "it does not respond");
    }
    for (const route of this.active) {
      // Records that wait for one in flight, of their own stream or another, share its limits.
      if (route.sent > 0) route.link?.window.checkProgress(route, now);
      else if (route.link === undefined || route.awaitedWindow !== route.link.window) this.expire(route);
      if (route.link !== undefined && isStillSilent(route.link)) route.link = undefined;
      this.pump(route);
      if (!route.hasPending) this.active.delete(route);
    }
    for (const link of [...this.links.values()]) this.giveTurns(link);
  }

  private expire(route: Route): void {
    const now = this.clock.monotonic();
    const { acceptTimeout } = this.limits;
    if (now - route.acknowledgedAt < acceptTimeout) return;
    const late = route.take(
      ({ startedAt, timeout = 0 }) => now - startedAt >= Math.max(acceptTimeout, timeout),
    );
    if (late.length > 0) this.fail(late, new StreamFault("unavailable", this.whyNotAccepted(route)));
  }

  private isOverdue({ inFlight, heardAt }: Link, now: Micros): boolean {
    if (inFlight.size === 0) return false;
    let oldest = now;
    for (const { ticket } of inFlight.values()) oldest = Math.min(oldest, ticket?.sentAt ?? now);
    const { responseTimeout, backlogTimeout } = this.limits;
    const factor = now < this.slowUntil ? slownessFactor : 1;
    const silenceMax = factor * responseTimeout + sendingTime(inFlight);
    return now - Math.max(oldest, heardAt) >= silenceMax || now - oldest >= backlogTimeout;
  }

  /** The known reason why a stream's records are still unacknowledged; undefined if none is pending. */
  whyWaiting(stream: string): string | undefined {
    const route = this.routes.get(stream);
    if (route === undefined || !route.hasPending) return undefined;
    if (!this.hasProxies) return this.noProxies;
    if (route.reason !== "") return route.reason.slice(": ".length);
    const { link } = route;
    if (link === undefined) return "no proxy has responded";
    const isAlive = link.isOpen && link.silentSweeps <= silentSweeps.ping;
    return `${link.address} ${isAlive ? "has not acknowledged the record: check that proxy and its bookies" : "does not respond"}`;
  }

  get hasProxies(): boolean {
    return this.proxies.addresses.length > 0;
  }

  private get noProxies(): string {
    return `no proxy is available${this.whyNoProxies === undefined ? "" : `: ${this.whyNoProxies}`}`;
  }

  private whyNotAccepted({ reason }: Route): string {
    return this.hasProxies ? `no proxy accepted the record in time${reason}` : this.noProxies;
  }

  /** Fails records in flight with `outcome-unknown`, and unsent ones with `closed`. */
  close(): void {
    this.isClosed = true;
    for (const timer of this.timers) timer.cancel();
    const unanswered = [...this.links.values()].flatMap(takeInFlight);
    for (const { link } of this.links.values()) link.close();
    this.links.clear();
    const fault = new StreamFault("closed", "the client was closed");
    this.fail(
      unanswered,
      new StreamFault("outcome-unknown", "the client was closed before a proxy responded"),
    );
    for (const route of this.routes.values()) {
      this.fail([...route.rejected.splice(0), ...route.take(() => true)], fault);
    }
    this.routes.clear();
    this.active.clear();
  }
}

/** Removes a link's writes in flight. @returns them in call order. */
function takeInFlight({ inFlight, window, heardAt }: Link): Write[] {
  const writes = inFlight.values();
  for (const write of writes) {
    inFlight.delete(write.id);
    window.ended(write, false, heardAt);
  }
  return writes;
}

/**
 * Counts a sweep, and pings a proxy that has been silent.
 * @returns whether the ping has timed out.
 */
function checkSilence(link: Link): boolean {
  if (!link.isOpen) link.silentSweeps += 1;
  if (link.inFlight.size === 0) return false;
  link.silentSweeps += 1;
  if (link.silentSweeps === silentSweeps.ping)
    link.link.ping(() => {
      link.silentSweeps = 0;
    });
  const lateSweeps = link.silentSweeps - silentSweeps.max;
  return lateSweeps >= 0 && lateSweeps >= Math.floor(sendingTime(link.inFlight) / sweepEvery);
}

/** How long a link may be silent because it is slow. Only the largest record counts, as each gets its own response. */
function sendingTime(inFlight: Link["inFlight"]): Micros {
  return sendingTimePerByte * inFlight.values().reduce((largest, { bytes }) => Math.max(largest, bytes), 0);
}

/** The attempt to connect continues, but no stream waits for it. */
function isStillSilent({ isRedial, isOpen, silentSweeps }: Link): boolean {
  return isRedial && !isOpen && silentSweeps >= redialSweepsMax;
}

function isInDoubt(write: Write): boolean {
  return write.isInDoubt;
}

function overloaded(stream: string): StreamFault {
  const text = `stream ${stream} is overloaded, and would not store the record within its timeout`;
  return new StreamFault("pending-full", text);
}

function unknownOutcome(why: string): StreamFault {
  return new StreamFault("outcome-unknown", `${why}; the record may or may not be in the stream`);
}
