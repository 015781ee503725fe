import { LogError } from "../../core/base/errors.ts";
import { type Micros, second } from "../../core/base/units.ts";
import {
  type Address,
  type CloseReason,
  type Connection,
  type ConnectionEvents,
  type Listener,
  lookupReportInterval,
  type Network,
  type Service,
} from "../../core/io/network.ts";
import { BytePool } from "./byte-pool.ts";
import { SimConnection } from "./connection.ts";
import type { Decisions } from "./decisions.ts";
import { HostLinks } from "./host-links.ts";
import { Link } from "./link.ts";
import { connectTimeout, dataTimeout } from "./linux-tcp.ts";
import type { SimProcess } from "./process.ts";
import type { SeededRandom } from "./random.ts";
import {
  callEvent,
  type EventTarget,
  eventKinds,
  type Scheduler,
  type SimEvent,
  turnInput,
} from "./scheduler.ts";
import type { WorldSettings } from "./settings.ts";

type Accept = (connection: Connection, service: Service) => ConnectionEvents;
/** Also accepts other wire protocols, for which the service is the protocol's name. */
type AcceptAny = (connection: SimConnection, service: string) => ConnectionEvents;

const logServices: readonly string[] = [
  "peer-control",
  "peer-bulk",
  "peer-channel",
  "client",
] satisfies Service[];

/** The protocol of a plain TCP socket, which can connect to the listener of any wire protocol. */
export const anyProtocol = "tcp";

/** A plain TCP socket repeats an unanswered dial this often, as a kernel does. */
const synInterval: Micros = second;

interface Dial {
  readonly end: SimConnection;
  readonly address: Address;
  readonly waited?: Micros;
}

class SimListener implements Listener {
  readonly host: SimProcess;
  readonly generation: number;
  readonly accept: AcceptAny;
  /** The wire protocol of this listener. Undefined for the log's services. */
  private readonly protocol: string | undefined;
  private readonly world: NetworkWorld;
  private readonly address: Address;

  constructor(
    world: NetworkWorld,
    address: Address,
    host: SimProcess,
    accept: AcceptAny,
    protocol: string | undefined,
  ) {
    this.world = world;
    this.address = address;
    this.host = host;
    this.generation = host.life;
    this.accept = accept;
    this.protocol = protocol;
  }

  speaks(service: string): boolean {
    if (this.protocol === undefined) return logServices.includes(service);
    return service === this.protocol || service === anyProtocol;
  }

  close(): void {
    this.world.forget(this.address, this);
  }
}

/**
 * Observes every frame when it is sent and when it is delivered, for display. It has no effect on the run.
 */
export interface Wiretap {
  sent(from: string, to: string, frame: Uint8Array): void;
  taken(frame: Uint8Array): void;
}

/** Sees what Raft nodes send to each other and receive, for checkers. It has no effect on the run. */
export interface PeerObserver {
  /** The type of a frame, for the name of a call site. */
  nameOf(frame: Uint8Array): string;
  /** @param head the frame without its records. The send buffer may still reject it. */
  sending(end: SimConnection, head: Uint8Array): void;
  /** Called before the process handles a frame. */
  receiving(end: SimConnection, frame: Uint8Array): void;
  /** The process has handled that frame. */
  received(): void;
  closed(end: SimConnection): void;
}

/** The network between all processes of a run. */
export class NetworkWorld implements EventTarget {
  readonly copies: BytePool = new BytePool();
  wiretap: Wiretap | undefined;
  peerObserver: PeerObserver | undefined;
  /** Checkers, which see each frame that a connection accepts. They have no effect on the run. */
  readonly frameObservers: ((end: SimConnection, frame: Uint8Array) => void)[] = [];
  /** Services whose frames use neither the links of hosts nor CPU time. */
  readonly unmetered: Set<string> = new Set();
  readonly hostLinks: HostLinks;
  readonly scheduler: Scheduler;
  readonly settings: WorldSettings;
  /** Replaces `network.timeout` for the connections of Node.js programs. */
  programTimeout: Micros = dataTimeout;
  /** The loss probability for frames between nodes. Applies if it exceeds `network.loss`. */
  peerLoss = 0;
  private readonly random: SeededRandom;
  private readonly decisions: Decisions;
  private readonly machines = new Map<Address, SimProcess>();
  private readonly listeners = new Map<Address, SimListener>();
  private readonly links: (Link | undefined)[][] = [];
  private readonly open: Set<SimConnection>[] = [];
  /** For each process, the dialled addresses that lead to a different address. */
  private readonly redirects = new Map<SimProcess, Map<Address, Address>>();
  /** For a machine whose addresses lead to another: that one, and the connections that have reached it this way. */
  private readonly takers = new Map<
    SimProcess,
    { readonly host: SimProcess; readonly ends: SimConnection[] }
  >();
  /** Called when a connection's send buffer fills, and not again until it has drained. */
  queueFull: (host: SimProcess, service: string) => void = () => {};
  /** Called for the resets of a burst that follow the first. */
  resetAgain: (link: Link) => void = () => {};

  constructor(scheduler: Scheduler, settings: WorldSettings, random: SeededRandom, decisions: Decisions) {
    this.scheduler = scheduler;
    this.settings = settings;
    this.random = random;
    this.decisions = decisions;
    this.hostLinks = new HostLinks(scheduler, settings);
  }

  /** Assigns an address to a machine, whether or not its process is running. */
  assignAddress(address: Address, host: SimProcess): void {
    this.machines.set(address, host);
  }

  /**
   * Simulates one name that resolves to two machines. From now on, `from` reaches `to` when it dials
   * `address`. An undefined `to` removes the redirect. Existing connections from `from` to `address` break.
   */
  redirect(from: SimProcess, address: Address, to: Address | undefined): void {
    const redirects = this.redirects.getOrInsertComputed(from, () => new Map<Address, Address>());
    if (to === undefined) redirects.delete(address);
    else redirects.set(address, to);
    for (const end of this.ends(from)) if (end.dialled === address) end.breakInTransit();
  }

  /**
   * From now on, a dial of any port of `machine` reaches the same port of `taker`. An undefined `taker` ends that,
   * and breaks those connections.
   */
  reassign(machine: SimProcess, taker: SimProcess | undefined): void {
    for (const end of this.takers.get(machine)?.ends ?? []) if (!end.ended && end.alive) end.breakInTransit();
    if (taker === undefined) this.takers.delete(machine);
    else this.takers.set(machine, { host: taker, ends: [] });
  }

  isReassigned(address: Address): boolean {
    const owner = this.machines.get(address);
    return owner !== undefined && this.takers.has(owner);
  }

  hasListener(host: SimProcess): boolean {
    return [...this.listeners].some(
      ([address, listener]) => listener.host === host && this.isListening(address),
    );
  }

  link(from: SimProcess, to: SimProcess): Link {
    let row = this.links[from.index];
    if (row === undefined) {
      row = [];
      this.links[from.index] = row;
    }
    let link = row[to.index];
    if (link === undefined) {
      link = new Link(from, to, this.random, this.decisions);
      row[to.index] = link;
    }
    return link;
  }

  /** The open ends of a process. */
  ends(host: SimProcess): Set<SimConnection> {
    let ends = this.open[host.index];
    if (ends === undefined) {
      ends = new Set();
      this.open[host.index] = ends;
    }
    return ends;
  }

  cut(from: SimProcess, to: SimProcess): void {
    this.link(from, to).cuts += 1;
  }

  heal(from: SimProcess, to: SimProcess): void {
    const link = this.link(from, to);
    link.cuts -= 1;
    if (link.cuts > 0) return;
    for (const end of this.ends(from)) if (end.link === link) end.releaseHeld();
  }

  clog(from: SimProcess, to: SimProcess, until: Micros, service?: string): void {
    this.link(from, to).clog(until, service);
  }

  unclog(from: SimProcess, to: SimProcess): void {
    this.link(from, to).unclog();
  }

  listen(
    host: SimProcess,
    address: Address,
    accept: AcceptAny,
    done: (error: Error | undefined) => void,
    protocol?: string,
  ): Listener {
    const holder = this.listeners.get(address);
    const listener = new SimListener(this, address, host, accept, protocol);
    const busy = holder !== undefined && holder.host.life === holder.generation && holder.host.up;
    if (!busy) this.listeners.set(address, listener);
    const error = busy ? new LogError("unavailable", `address in use: ${address}`) : undefined;
    this.scheduler.schedule(
      this.scheduler.now,
      callEvent(eventKinds.listening, turnInput, host, 0, () => done(error)),
    );
    return listener;
  }

  forget(address: Address, listener: SimListener): void {
    if (this.listeners.get(address) === listener) this.listeners.delete(address);
  }

  connect(host: SimProcess, dialled: Address, service: string, events: ConnectionEvents): SimConnection {
    const { scheduler, settings } = this;
    const wanted = this.redirects.get(host)?.get(dialled) ?? dialled;
    const owner = this.machines.get(wanted);
    const taker = owner === undefined || owner === host ? undefined : this.takers.get(owner);
    const address =
      taker === undefined ? wanted : this.hostOf(taker.host) + wanted.slice(wanted.lastIndexOf(":"));
    const machine = this.machines.get(address);
    // An unassigned address behaves like a machine on which the process is not running.
    const out = this.link(host, machine ?? host);
    const end = new SimConnection(this, host, out, service);
    end.events = events;
    end.dialled = dialled;
    taker?.ends.push(end);
    const lookupTime = host.conditions?.lookupTime() ?? 0;
    const resolvedAt = Math.max(scheduler.now, host.blockedUntil) + lookupTime;
    if (lookupTime >= lookupReportInterval) this.reportLookup(end, resolvedAt);
    const arrives = Math.max(resolvedAt, out.clogUntil) + out.controlLatency(settings);
    if (machine === undefined) {
      end.endLater(arrives, "refused");
      return end;
    }
    if (out.refuse.occurs(out.dials++, settings["network.refuse"])) {
      end.endLater(arrives + this.link(machine, host).controlLatency(settings), "refused");
      return end;
    }
    scheduler.schedule(arrives, {
      kind: eventKinds.connect,
      turn: turnInput,
      host: machine,
      generation: -1,
      digest: host.index,
      target: this,
      subject: { end, address },
    });
    return end;
  }

  private reportLookup(end: SimConnection, resolvedAt: Micros): void {
    const { scheduler } = this;
    const report = callEvent(eventKinds.soon, turnInput, end.host, 0, () => {
      if (end.ended) return;
      if (scheduler.now < resolvedAt) this.reportLookup(end, resolvedAt);
      end.events?.progress?.();
    });
    scheduler.schedule(Math.min(resolvedAt, scheduler.now + lookupReportInterval), report);
  }

  /** A dial reaches the other machine. */
  fire(event: SimEvent): void {
    const { end, address, waited = 0 } = event.subject as Dial;
    const machine = event.host as SimProcess;
    if (end.ended || !end.alive) return;
    const { settings, scheduler } = this;
    const back = this.link(machine, end.host);
    if (end.link.cuts > 0 || back.cuts > 0 || !machine.machineUp) {
      const timeout = this.isOfProgram(end)
        ? Math.min(connectTimeout, this.programTimeout)
        : settings["network.timeout"];
      const left = timeout - waited;
      if (end.service !== anyProtocol || left <= synInterval) end.endLater(scheduler.now + left, "timeout");
      else {
        const subject: Dial = { end, address, waited: waited + synInterval };
        scheduler.schedule(scheduler.now + synInterval, { ...event, subject });
      }
      return;
    }
    const listener = this.listeners.get(address);
    const listening = listener !== undefined && machine.up && listener.generation === machine.life;
    const repliedAt = Math.max(scheduler.now, back.clogUntil) + back.controlLatency(settings);
    if (!listening) {
      end.endLater(repliedAt, "refused");
      return;
    }
    // The two ends speak different protocols.
    if (!listener.speaks(end.service)) {
      end.endLater(repliedAt, "reset");
      return;
    }
    const accepted = new SimConnection(this, machine, back, end.service);
    end.join(accepted, repliedAt);
    accepted.events = listener.accept(accepted, end.service);
  }

  /**
   * A process has exited. After a kill, its machine resets its connections, unless a half-open fault hides
   * that from a peer. After a power loss, no peer is notified.
   */
  onProcessExit(host: SimProcess, how: "kill" | "power"): void {
    for (const end of this.ends(host)) {
      end.ended = true;
      if (how === "kill") end.notifyPeer("reset", true);
      // Discard the unread frames. Their sender finds out as it does for any other lost frame.
      else end.setReading(true);
    }
    this.ends(host).clear();
  }

  /** Gives a machine another address, for another port. @returns false if a different machine has it. */
  claimAddress(address: Address, host: SimProcess): boolean {
    const holder = this.machines.get(address);
    if (holder === undefined) this.machines.set(address, host);
    return holder === undefined || holder === host;
  }

  isListening(address: Address): boolean {
    const listener = this.listeners.get(address);
    return listener?.host.up === true && listener.host.life === listener.generation;
  }

  /** The IP address from which a machine dials. */
  hostOf(process: SimProcess): string {
    for (const [address, host] of this.machines)
      if (host === process) return address.slice(0, address.lastIndexOf(":"));
    return `10.255.${process.index >> 8}.${process.index & 255}`;
  }

  /** Replaces the addresses of machines in a text by their names. */
  withNames(text: string): string {
    return text.replace(
      /\b(?:bookie )?(10(?:\.\d+){3}:\d+)\b/g,
      (found, address) => this.machines.get(address)?.id ?? found,
    );
  }

  isOfProgram({ service }: SimConnection): boolean {
    return service === anyProtocol;
  }

  /** How long a break takes to reach the other end; undefined when it never does. */
  breakDelay(link: Link, reason: CloseReason): Micros | undefined {
    if (link.cuts > 0) return undefined;
    const hidden =
      reason !== "closed" && link.halfOpen.occurs(link.breaks++, this.settings["network.halfOpen"]);
    return hidden ? undefined : link.controlLatency(this.settings);
  }
}

/** The network port for one run of a process. */
export class SimNetwork implements Network {
  private readonly world: NetworkWorld;
  private readonly host: SimProcess;

  constructor(world: NetworkWorld, host: SimProcess) {
    this.world = world;
    this.host = host;
  }

  listen(address: Address, accept: Accept, done: (error: Error | undefined) => void): Listener {
    const acceptAny: AcceptAny = (connection, service) => accept(connection, service as Service);
    return this.world.listen(this.host, address, acceptAny, done);
  }

  connect(address: Address, service: Service, events: ConnectionEvents): Connection {
    return this.world.connect(this.host, address, service, events);
  }
}
