import { assert, unreachable } from "../base/assert.ts";
import type { NodeId } from "../base/brand.ts";
import type { LogError } from "../base/errors.ts";
import { NumberMap } from "../base/number-map.ts";
import type { Done } from "../base/task.ts";
import { type Micros, second } from "../base/units.ts";
import { unknownOutcome } from "../commitlog/outcomes.ts";
import type {
  ChangeMembers,
  LogEntry,
  MemberStatus,
  NodeStatus,
  ProgramQuery,
} from "../commitlog/protocol.ts";
import type { Clock, Timer } from "../io/clock.ts";
import type { Random } from "../io/random.ts";
import type { ClientConfig, ClientPeer } from "./client-config.ts";
import type {
  CallRequest,
  CallResponse,
  ClientEffect,
  ClientEvent,
  TailPlan,
  Target,
} from "./client-event.ts";
import { ClientMachine } from "./client-machine.ts";
import { type SocketPorts, Sockets } from "./sockets.ts";

export interface ClientPorts extends SocketPorts {
  readonly clock: Clock;
  readonly random: Random;
}

export interface ClientEvents {
  /** An append was rejected with `pending-full`, and at least half of the queue is now free. */
  drained?(): void;
}

/** Cancels a call. Its `done` receives `cancelled`, or `outcome-unknown` if an append may have happened. */
export interface CancelHandle {
  cancel(): void;
}

export interface CallOptions {
  readonly timeout: Micros;
}

export interface ReadOptions extends CallOptions {
  /** Default "any". */
  readonly target?: Target;
  /** Default true. If false, the node responds from its own state, which may be stale. */
  readonly linearizable?: boolean;
  /** For `get`: the entry reports whether the program refused it. */
  readonly outcomes?: boolean;
  /** For `get` and `query`: the timeout starts again while responses to such calls arrive on the same connection. */
  readonly measuresSilence?: boolean | undefined;
}

export interface QueryOptions extends ReadOptions {
  /**
   * For how long to wait while the program answers "not yet", across changes of node. The timeout begins after it.
   * Default 0.
   */
  readonly wait?: Micros | undefined;
}

/** The positions of a committed batch of entries, and their outcomes. */
export interface AppendResult {
  /** The term of the last entry. */
  readonly term: number;
  /** One for each body, ascending. */
  readonly indexes: readonly number[];
  /** If the log runs a state machine (`Program`): its result for each body. */
  readonly outcomes?: readonly Uint8Array[];
}

export type TailOptions = Partial<Omit<TailPlan, "from">>;

export interface TailEvents {
  /**
   * Delivers entries in order and exactly once, with the next index. The bodies are views that keep their
   * whole batch alive. A batch is empty if all of its entries are omitted.
   */
  entries(batch: readonly LogEntry[], next: number, commitIndex: number): void;
  /** The last event. */
  failed(error: LogError): void;
}

export interface TailHandle {
  /** Stops delivery until `resume`. The client buffers at most one batch in the meantime. */
  pause(): void;
  resume(): void;
  /** Closes the tail. Nothing is delivered afterwards. */
  close(): void;
}

type Settle = (error: LogError | undefined, effect: ClientEffect | undefined) => void;

const tailDefaults: Omit<TailPlan, "from" | "orFirst"> = {
  resumes: false,
  refused: "omitted",
  target: "any",
  entriesMax: 1_024,
  bytesMax: 1_024 * 1_024,
  wait: 1 * second,
};

/**
 * Drives the client state machine over real or simulated ports. Callbacks run in separate turns, never
 * synchronously, and each call's `done` runs exactly once.
 */
export class Client {
  private readonly ports: ClientPorts;
  private readonly events: ClientEvents;
  private readonly machine: ClientMachine;
  private readonly sockets: Sockets;
  private readonly calls = new NumberMap<Settle>();
  private readonly tails = new Map<number, TailEvents>();
  private lastCall = 0;
  private timer: Timer | undefined = undefined;
  private timerAt: Micros = Number.POSITIVE_INFINITY;
  /** Completions of calls made in this turn, to be delivered in the next. */
  private deferred: ClientEffect[] = [];
  private closed = false;

  /** @throws LogError `bad-configuration`. */
  constructor(config: ClientConfig, ports: ClientPorts, events: ClientEvents = {}) {
    this.ports = ports;
    this.events = events;
    // One random stream per client name, so that the clients of a simulation back off differently.
    const stream = `client/${config.name}`;
    this.machine = new ClientMachine(config, (key) => ports.random.draw(stream, key));
    const now = (): Micros => ports.clock.monotonic();
    this.sockets = new Sockets(ports, {
      opened: (connection, node) =>
        this.stepFromPort({ type: "opened", now: now(), connection, ...(node && { node }) }),
      progress: (connection) => this.stepFromPort({ type: "progress", now: now(), connection }),
      frame: (connection, response) => this.stepFromPort({ type: "frame", now: now(), connection, response }),
      closed: (connection, reason) => this.stepFromPort({ type: "closed", now: now(), connection, reason }),
    });
  }

  /**
   * Appends the bodies in order. `done` receives their indexes once all are committed; do not modify them
   * until then.
   * @throws LogError `pending-full` if the queue is full (`drained` follows), `entry-too-large`,
   * `batch-too-large`, or `cancelled` if the client is closed. `done` is then not called.
   */
  append(bodies: readonly Uint8Array[], options: CallOptions, done: Done<AppendResult>): CancelHandle {
    this.throwIfRejected(bodies);
    const { now, call, deadline } = this.begin(options);
    this.calls.set(call, (error, effect) => {
      if (effect?.type !== "appended") done(error, noResult);
      else completeAppend(effect, done);
    });
    this.stepFromCaller({ type: "append", now, call, bodies, deadline });
    return this.handle(call);
  }

  /** Whether the queue has space for an append of these bodies. */
  hasSpaceFor(bodies: readonly Uint8Array[]): boolean {
    return this.machine.hasSpaceFor(bodies);
  }

  /** Reads the entry at an index. May fail with `internal-entry` or `index-out-of-range`. */
  get(index: number, options: ReadOptions, done: Done<LogEntry>): CancelHandle {
    const request = {
      kind: "get",
      index,
      linearizable: options.linearizable ?? true,
      ...(options.outcomes && { outcomes: true }),
    } as const;
    return this.send(request, options.target ?? "any", options, done, (response) =>
      response.kind === "get" ? response.entry : undefined,
    );
  }

  /** Queries the log's program, linearizably. `done` receives the answer, encoded like an outcome. */
  query(query: ProgramQuery, options: QueryOptions, done: Done<Uint8Array>): CancelHandle {
    const { wait = 0 } = options;
    const request: CallRequest =
      wait > 0
        ? { kind: "waiting-query", ...query, waitUntil: this.ports.clock.monotonic() + wait }
        : { kind: "query", ...query };
    return this.send(request, options.target ?? "any", options, done, (response) =>
      response.kind === "query" ? response.answer : undefined,
    );
  }

  /** Gets an index that covers every append acknowledged before this call. */
  readIndex(options: ReadOptions, done: Done<number>): CancelHandle {
    return this.send({ kind: "read-index" }, options.target ?? "any", options, done, (response) =>
      response.kind === "read-index" ? response.index : undefined,
    );
  }

  /** Gets a node's own status. If a named node is unreachable, fails immediately with `unavailable`. */
  status(node: NodeId | undefined, options: CallOptions, done: Done<NodeStatus>): CancelHandle {
    const target = node === undefined ? "any" : { node };
    return this.send({ kind: "status" }, target, options, done, (response) =>
      response.kind === "status" ? response.status : undefined,
    );
  }

  transfer(to: NodeId, options: CallOptions, done: Done<void>): CancelHandle {
    return this.send({ kind: "transfer", to }, "leader", options, done, () => undefined);
  }

  /** Allows the entries before an index to be deleted. `done` receives the log's new first index. */
  trim(before: number, options: CallOptions, done: Done<number>): CancelHandle {
    return this.send({ kind: "trim", before }, "leader", options, done, firstIndexIn);
  }

  /** Moves the log's start past entries that no member has. `done` receives the new first index. */
  acceptLoss(last: number, force: boolean, options: CallOptions, done: Done<number>): CancelHandle {
    return this.send({ kind: "accept-loss", last, force }, "leader", options, done, firstIndexIn);
  }

  /** Gets the group's members, as its leader sees them. */
  members(options: CallOptions, done: Done<readonly MemberStatus[]>): CancelHandle {
    return this.send({ kind: "members" }, "leader", options, done, membersIn);
  }

  /** Adds or removes a member. `done` receives the members once the change is committed. */
  changeMembers(
    change: ChangeMembers["change"],
    options: CallOptions,
    done: Done<readonly MemberStatus[]>,
  ): CancelHandle {
    return this.send({ kind: "change-members", change }, "leader", options, done, membersIn);
  }

  /**
   * Makes a node read-only or writable, until its process exits. A read-only leader transfers leadership if
   * it can.
   */
  setReadOnly(node: NodeId, readOnly: boolean, options: CallOptions, done: Done<void>): CancelHandle {
    return this.send({ kind: "set-read-only", readOnly }, { node }, options, done, () => undefined);
  }

  private send<T>(
    request: CallRequest,
    target: Target,
    options: ReadOptions,
    done: Done<T>,
    pick: (response: CallResponse) => T | undefined,
  ): CancelHandle {
    const isWaiting = request.kind === "waiting-query";
    this.throwIfRejected(isWaiting ? "waiting-query" : "call");
    const { now, call, deadline: usual } = this.begin(options);
    const deadline = isWaiting ? request.waitUntil + options.timeout : usual;
    this.calls.set(call, (error, effect) => {
      if (effect?.type !== "answered") done(error, undefined as T);
      else done(undefined, pick(effect.response) as T);
    });
    const silenceMax = options.measuresSilence === true ? options.timeout : undefined;
    this.stepFromCaller({ type: "ask", now, call, request, target, deadline, silenceMax });
    return this.handle(call);
  }

  /**
   * Follows the log from an index, or from the first available entry, across reconnects and leader changes,
   * until closed.
   * @throws LogError `pending-full` beyond `tailsMax`, `cancelled` if the client is closed.
   */
  tail(from: number | "first", options: TailOptions, events: TailEvents): TailHandle {
    this.throwIfRejected("tail");
    this.lastCall += 1;
    const call = this.lastCall;
    this.tails.set(call, events);
    const orFirst = from === "first";
    const plan = { ...tailDefaults, ...options, from: orFirst ? 0 : from, orFirst };
    this.stepFromCaller({ type: "tail", now: this.ports.clock.monotonic(), call, plan });
    const pause = (paused: boolean): void => {
      this.stepFromCaller({ type: "pause", now: this.ports.clock.monotonic(), call, paused });
    };
    return {
      pause: () => pause(true),
      resume: () => pause(false),
      close: () => {
        if (this.tails.delete(call))
          this.stepFromCaller({ type: "cancel", now: this.ports.clock.monotonic(), call });
      },
    };
  }

  /** Sends the next calls for the leader to this node first. An unknown node is ignored. */
  presumeLeader(leader: NodeId): void {
    this.stepFromCaller({ type: "leader-hint", now: this.ports.clock.monotonic(), leader });
  }

  /** The group's nodes, as configured or discovered. */
  get peers(): readonly ClientPeer[] {
    return this.machine.peers;
  }

  /** The id of the cluster; empty while unknown. */
  get cluster(): string {
    return this.machine.cluster;
  }

  /** When a part of a slow frame last arrived, at this client or at a node. */
  get receivingAt(): Micros {
    return this.machine.receivingAt;
  }

  /** Fails every call and closes every connection. */
  close(done: Done<void>): void {
    if (!this.closed) this.stepFromCaller({ type: "close", now: this.ports.clock.monotonic() });
    this.closed = true;
    this.timer?.cancel();
    this.ports.clock.soon(() => done(undefined, undefined));
  }

  private throwIfRejected(kind: "call" | "waiting-query" | "tail" | readonly Uint8Array[]): void {
    const error = this.machine.refusal(kind);
    if (error !== undefined) throw error;
  }

  private begin({ timeout }: CallOptions): { now: Micros; call: number; deadline: Micros } {
    this.lastCall += 1;
    const now = this.ports.clock.monotonic();
    return { now, call: this.lastCall, deadline: now + timeout };
  }

  private handle(call: number): CancelHandle {
    return {
      cancel: () => {
        if (this.calls.has(call))
          this.stepFromCaller({ type: "cancel", now: this.ports.clock.monotonic(), call });
      },
    };
  }

  /** A step triggered by an API call. Its completions are deferred to a separate turn. */
  private stepFromCaller(event: ClientEvent): void {
    const out: ClientEffect[] = [];
    this.machine.step(event, out);
    for (const effect of out) {
      if (this.executeIo(effect)) continue;
      if (this.deferred.length === 0) this.ports.clock.soon(() => this.notifyDeferred());
      this.deferred.push(effect);
    }
    // One flush follows all the calls of a turn, and arms the timer.
    if (!this.machine.awaitsFlush) this.armTimer();
  }

  private notifyDeferred(): void {
    const deferred = this.deferred;
    this.deferred = [];
    for (const effect of deferred) this.notify(effect);
  }

  /** A step triggered by a port event. */
  private stepFromPort(event: ClientEvent): void {
    const out: ClientEffect[] = [];
    this.machine.step(event, out);
    // Completions run caller code, which may make further calls, so execute the other effects first.
    let completions = 0;
    for (const effect of out) if (!this.executeIo(effect)) out[completions++] = effect;
    this.armTimer();
    for (let i = 0; i < completions; i++) this.notify(out[i] as ClientEffect);
  }

  /** @returns false if the effect is a notification for the caller. */
  private executeIo(effect: ClientEffect): boolean {
    switch (effect.type) {
      case "connect":
        this.sockets.connect(effect.connection, effect.address);
        return true;
      case "send":
        this.sockets.send(effect.connection, effect.request);
        return true;
      case "disconnect":
        this.sockets.disconnect(effect.connection);
        return true;
      case "flush":
        this.ports.clock.soon(() => this.stepFromPort({ type: "flush", now: this.ports.clock.monotonic() }));
        return true;
      case "appended":
      case "answered":
      case "entries":
      case "failed":
      case "drained":
        return false;
      default:
        return unreachable(effect);
    }
  }

  private notify(effect: ClientEffect): void {
    if (effect.type === "drained") {
      this.events.drained?.();
      return;
    }
    assert("call" in effect, "a completion belongs to a call");
    const { call } = effect;
    if (effect.type === "entries") {
      this.tails.get(call)?.entries(effect.entries, effect.next, effect.commitIndex);
      return;
    }
    const error = effect.type === "failed" ? effect.error : undefined;
    const tail = this.tails.get(call);
    if (tail !== undefined && error !== undefined) {
      this.tails.delete(call);
      tail.failed(error);
      return;
    }
    const settle = this.calls.get(call);
    this.calls.delete(call);
    settle?.(error, effect);
  }

  /** A timer that fires early is simply rearmed, which is cheaper than resetting it on every call. */
  private armTimer(): void {
    const deadline = this.machine.deadline();
    if (this.closed || deadline >= this.timerAt) return;
    this.timer?.cancel();
    this.timerAt = deadline;
    this.timer = this.ports.clock.at(deadline, () => {
      this.timerAt = Number.POSITIVE_INFINITY;
      this.stepFromPort({ type: "tick", now: this.ports.clock.monotonic() });
    });
  }
}

function membersIn(response: CallResponse): readonly MemberStatus[] | undefined {
  return response.kind === "members" ? response.members : undefined;
}

function completeAppend(
  { term, indexes, outcomes }: Extract<ClientEffect, { type: "appended" }>,
  done: Done<AppendResult>,
): void {
  if (outcomes === undefined) return done(undefined, { term, indexes });
  const unknown = unknownOutcome(indexes, outcomes);
  if (unknown !== undefined) return done(unknown, noResult);
  done(undefined, { term, indexes, outcomes: outcomes as readonly Uint8Array[] });
}

/** A placeholder for the value that accompanies an error. */
const noResult: AppendResult = { term: -1, indexes: [] };

function firstIndexIn(response: CallResponse): number | undefined {
  return response.kind === "trim" ? response.first : undefined;
}
