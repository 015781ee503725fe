import { crc32 } from "../base/crc32.ts";
import type { Done } from "../base/task.ts";
import type { Micros } from "../base/units.ts";
import { mebibyte, millisecond, second } from "../base/units.ts";
import type { Clock } from "../io/clock.ts";
import type { Dlsn } from "./dlsn.ts";
import { StreamFault } from "./fault.ts";
import type { ProxyLink, ProxyNetwork, ProxyOutcome } from "./proxy-protocol.ts";
import { isTurnedAway, writeFault } from "./proxy-protocol.ts";

interface Write {
  readonly id: number;
  readonly payload: Uint8Array;
  readonly txid: bigint | undefined;
  readonly begunAt: Micros;
  sentAt: Micros;
  readonly done: Done<Dlsn>;
}

/** What goes to one stream, in its order. */
interface Route {
  readonly stream: string;
  waiting: Write[];
  /** Without an answer, by id. */
  readonly sent: Map<number, Write>;
  /** Turned away. They go out again, in their order, once nothing else is on its way. */
  turnedAway: Write[];
  attempt: number;
  /** How often in a row the stream's records were turned away. */
  turns: number;
  notBefore: Micros;
  /** What the last proxy said that turned records away without knowing the owner. */
  reason: string;
  /** As a proxy named him. */
  owner: string | undefined;
  link: Link | undefined;
}

interface Link {
  readonly address: string;
  readonly begunAt: Micros;
  readonly link: ProxyLink;
  /** Which stream an answer is for. */
  readonly owing: Map<number, Route>;
  isOpen: boolean;
}

export interface ProxyClientLimits {
  /** Of all records without an answer. */
  readonly pendingBytesMax: number;
  /** A record that no proxy has taken by then is given up: it is surely not written. */
  readonly takeTime: Micros;
  /** A proxy that does not answer for so long is left. */
  readonly answerTime: Micros;
  readonly dialTime: Micros;
}

export const defaultProxyClientLimits: ProxyClientLimits = {
  pendingBytesMax: 64 * mebibyte,
  takeTime: 30 * second,
  answerTime: 10 * second,
  dialTime: 3 * second,
};

const sweepEvery: Micros = 250 * millisecond;
/** A proxy that was lost is not asked again for so long while there are others. */
const avoidTime: Micros = 2 * second;
const pauseMin: Micros = 20 * millisecond;
const pauseMax: Micros = second;

/**
 * Sends records to whichever proxy owns their stream. Records of one stream are written in the order of the calls; those that a proxy
 * turned away go to the next one. What was on its way to a proxy that went away may be written or not, and is never sent twice.
 */
export class ProxyClient {
  private readonly clock: Clock;
  private readonly network: ProxyNetwork;
  private readonly limits: ProxyClientLimits;
  private readonly routes = new Map<string, Route>();
  private readonly links = new Map<string, Link>();
  private readonly avoided = new Map<string, Micros>();
  private proxies: readonly string[] = [];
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

  /** Who the proxies are now, each as `host:port`. */
  know(proxies: readonly string[]): void {
    this.proxies = proxies;
    for (const route of this.routes.values()) this.pump(route);
  }

  /** @param done is told the record's place, or a fault whose `retry` says whether it may be there all the same. */
  write(stream: string, payload: Uint8Array, txid: bigint | undefined, done: Done<Dlsn>): void {
    const refuse = (fault: StreamFault): void => this.clock.soon(() => done(fault, undefined as never));
    if (this.isClosed) return refuse(new StreamFault("closed", "the client was closed"));
    const invalid = writeFault(stream, payload);
    if (invalid !== undefined) return refuse(invalid);
    if (this.pendingBytes + payload.length > this.limits.pendingBytesMax)
      return refuse(new StreamFault("pending-full", `${this.pendingBytes} bytes wait for proxies`));
    this.ids += 1;
    this.pending += 1;
    this.pendingBytes += payload.length;
    const route = this.routeOf(stream);
    route.waiting.push({ id: this.ids, payload, txid, begunAt: this.clock.monotonic(), sentAt: 0, done });
    this.sweepSoon();
    this.pump(route);
  }

  private routeOf(stream: string): Route {
    const known = this.routes.get(stream);
    if (known !== undefined) return known;
    const route: Route = {
      stream,
      waiting: [],
      sent: new Map(),
      turnedAway: [],
      attempt: 0,
      turns: 0,
      notBefore: 0,
      reason: "",
      owner: undefined,
      link: undefined,
    };
    this.routes.set(stream, route);
    return route;
  }

  private pump(route: Route): void {
    if (route.turnedAway.length > 0) {
      if (route.sent.size > 0) return;
      route.waiting = [...route.turnedAway.sort((a, b) => a.id - b.id), ...route.waiting];
      route.turnedAway = [];
      route.attempt += 1;
    }
    if (route.waiting.length === 0 || this.clock.monotonic() < route.notBefore) return;
    route.link ??= this.linkFor(route);
    const { link } = route;
    if (link?.isOpen !== true) return;
    const { stream, attempt } = route;
    for (const write of route.waiting.splice(0)) {
      write.sentAt = this.clock.monotonic();
      route.sent.set(write.id, write);
      link.owing.set(write.id, route);
      link.link.send({ id: write.id, attempt, stream, txid: write.txid, payload: write.payload });
    }
  }

  /** To the owner where he is known; else each stream has a proxy that all clients ask first. */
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
      begunAt: this.clock.monotonic(),
      owing: new Map(),
      isOpen: false,
      link: this.network.dial(address, {
        opened: () => {
          link.isOpen = true;
          for (const route of this.routes.values()) if (route.link === link) this.pump(route);
        },
        answered: (id, outcome) => this.answered(link, id, outcome),
        lost: (reason) => this.lost(link, reason),
      }),
    };
    this.links.set(address, link);
    return link;
  }

  private answered(link: Link, id: number, outcome: ProxyOutcome): void {
    const route = link.owing.get(id);
    const write = route?.sent.get(id);
    if (route === undefined || write === undefined) return;
    link.owing.delete(id);
    route.sent.delete(id);
    if (isTurnedAway(outcome)) {
      if ("fault" in outcome) route.reason = `: ${outcome.fault.message}`;
      if (route.turnedAway.length === 0)
        this.turn(route, link, "owner" in outcome ? outcome.owner : undefined);
      route.turnedAway.push(write);
    } else if ("fault" in outcome) this.end(write, outcome.fault);
    else if ("dlsn" in outcome) {
      route.turns = 0;
      route.reason = "";
      this.end(write, undefined, outcome.dlsn);
    }
    if (route.turnedAway.length === 0 || route.sent.size > 0) return;
    route.link = undefined;
    this.pump(route);
  }

  /** The stream's records go elsewhere, with a growing pause while nobody takes them. */
  private turn(route: Route, from: Link, owner: string | undefined): void {
    route.owner = owner;
    if (owner === undefined) this.avoid(from.address);
    route.turns += 1;
    if (route.turns === 1 && owner !== undefined) return;
    route.notBefore = this.clock.monotonic() + Math.min(pauseMax, pauseMin << Math.min(route.turns, 10));
    this.clock.at(route.notBefore, () => this.pump(route));
  }

  private avoid(address: string): void {
    this.avoided.set(address, this.clock.monotonic() + avoidTime);
  }

  private lost(link: Link, reason: string): void {
    if (this.links.get(link.address) !== link) return;
    this.links.delete(link.address);
    link.link.close();
    this.avoid(link.address);
    for (const route of this.routes.values()) {
      if (route.link !== link) continue;
      route.link = undefined;
      route.owner = undefined;
      route.reason = `: ${link.address}: ${reason}`;
      const unanswered = [...route.sent.values()];
      route.sent.clear();
      const why = `the proxy at ${link.address} was lost before it answered: ${reason}`;
      const fault = new StreamFault("outcome-unknown", `${why}; the record may be in the stream or not`);
      for (const write of unanswered) this.end(write, fault);
      this.pump(route);
    }
  }

  private end(write: Write, error: StreamFault | undefined, dlsn?: Dlsn): void {
    this.pending -= 1;
    this.pendingBytes -= write.payload.length;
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
    const { dialTime, answerTime, takeTime } = this.limits;
    for (const [address, until] of this.avoided) if (until <= now) this.avoided.delete(address);
    for (const link of [...this.links.values()])
      if (!link.isOpen && now - link.begunAt >= dialTime) this.lost(link, "it cannot be reached");
    for (const route of this.routes.values()) {
      const [oldest] = route.sent.values();
      if (route.link !== undefined && oldest !== undefined && now - oldest.sentAt >= answerTime)
        this.lost(route.link, "it does not answer");
      const late = route.waiting.findLastIndex(({ begunAt }) => now - begunAt >= takeTime);
      const fault = new StreamFault("unavailable", this.whyNotTaken(route));
      for (const write of route.waiting.splice(0, late + 1)) this.end(write, fault);
      this.pump(route);
    }
  }

  /** Why records of a stream have no answer yet, as far as anybody has said; undefined when none waits. */
  whyWaiting(stream: string): string | undefined {
    const route = this.routes.get(stream);
    if (route === undefined || route.waiting.length + route.sent.size + route.turnedAway.length === 0)
      return undefined;
    if (this.proxies.length === 0) return "there is no proxy";
    return route.reason === "" ? "no proxy has answered" : route.reason.slice(": ".length);
  }

  private whyNotTaken({ reason }: Route): string {
    return this.proxies.length === 0 ? "there is no proxy" : `no proxy took the record in time${reason}`;
  }

  /** Records without an answer are told `outcome-unknown`, and those that no proxy has got yet `closed`. */
  close(): void {
    this.isClosed = true;
    for (const { link } of this.links.values()) link.close();
    this.links.clear();
    const fault = new StreamFault("closed", "the client was closed");
    const unsure = new StreamFault("outcome-unknown", "the client was closed before a proxy answered");
    for (const { sent, turnedAway, waiting } of this.routes.values()) {
      for (const write of sent.values()) this.end(write, unsure);
      for (const write of [...turnedAway, ...waiting]) this.end(write, fault);
    }
    this.routes.clear();
  }
}
