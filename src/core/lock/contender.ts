import { type Call, type Done, type Task, wait } from "../base/task.ts";
import { millisecond, second } from "../base/units.ts";
import { Backoff } from "../io/backoff.ts";
import { readCurrent } from "../io/current-metadata.ts";
import { asFault, type Fault } from "../io/faults.ts";
import { anyVersion, isMetadataFault, type Znode } from "../io/metadata.ts";
import { createParents } from "../io/parents.ts";
import type { Caller, CallOrder } from "./call-order.ts";
import { LockFault, lockFaultOf } from "./fault.ts";
import type { LockPorts } from "./lock-ports.ts";
import { contenderPrefix, positionIn, type Queue } from "./lock-znodes.ts";
import type { RequestWindow } from "./request-window.ts";
import type { SessionLease } from "./session-lease.ts";
import type { SharedQueues } from "./shared-queues.ts";
import type { Change, SharedWatches } from "./shared-watches.ts";

const retryDelays = { min: 20 * millisecond, max: second };

/** What the contenders of one client share. */
export interface LockContext extends LockPorts {
  readonly lease: SessionLease;
  readonly window: RequestWindow;
  readonly order: CallOrder;
  readonly queues: SharedQueues;
  readonly watches: SharedWatches;
  /** The data of their znodes. It shows an operator who holds a lock. */
  readonly owner: Uint8Array;
  /** An id that no other znode of any client has. */
  newId(): string;
  jitter(): number;
}

/** One call of `acquire`. */
export interface LockRequest extends Pick<Caller, "path" | "number"> {
  /** Otherwise it ends with `timeout` if another contender is ahead. */
  readonly waits: boolean;
}

export interface ContenderEvents {
  /** Called at most once, and never after `ended`. */
  acquired(token: bigint): void;
  /** The contender neither waits for the lock nor holds it. Called once, before it deletes its znode. */
  ended(reason: LockFault): void;
}

/** One znode of a contender, which is its place in the queue. */
interface Place {
  readonly prefix: string;
  /** Whether a request to create it has been sent. */
  mayExist: boolean;
  /** Undefined until the response to its creation has arrived. */
  name?: string;
  /** The zxid of its creation, while it is being watched. */
  token?: bigint | undefined;
  /** It was deleted, or its session has expired. */
  isLost: boolean;
}

/** One acquisition of a lock: it queues, holds the lock, and removes its znode however it ends. */
export class Contender implements Caller {
  /** How many contenders were before this one when it last looked. */
  ahead: number | undefined;
  readonly path: string;
  readonly number: number;
  private readonly waits: boolean;
  private readonly context: LockContext;
  private readonly events: ContenderEvents;
  private readonly backoff: Backoff;
  /** Only moves forward. */
  private state: "waiting" | "holding" | "ended" = "waiting";
  /** The only znode of this contender that may exist. */
  private place: Place | undefined;
  /**
   * It has begun to create the lock's containers. Servers delete only those that have had a child, so it creates its znode
   * even if it has ended.
   */
  private owesChild = false;
  /** A znode of this client that was created before its own. Waiting for that saves a burst of callers a list each. */
  private previous: string | undefined;
  /** What ended its wait for the znode before its own, until it has looked at the queue again. */
  private change: Change | undefined;
  /** Ends the current `sleep`. */
  private wake: (() => void) | undefined;

  constructor(context: LockContext, { path, number, waits }: LockRequest, events: ContenderEvents) {
    this.context = context;
    this.path = path;
    this.number = number;
    this.waits = waits;
    this.events = events;
    this.backoff = new Backoff(retryDelays, () => context.jitter());
  }

  /**
   * Completes once the contender has ended and its znode is gone.
   * @throws MetadataFault closed or not-authorised, if the znode may remain for the rest of the session.
   */
  *run(): Task<void> {
    const { order, queues } = this.context;
    order.join(this);
    queues.join(this.path);
    try {
      while (this.state !== "ended" || this.owesChild) yield* this.contend();
    } finally {
      queues.leave(this.path);
    }
  }

  /** The life of one znode. */
  private *contend(): Task<void> {
    const { queues, watches } = this.context;
    const place: Place = { prefix: contenderPrefix(this.context.newId()), mayExist: false, isLost: false };
    this.place = place;
    try {
      yield* this.enqueue(place);
      yield* this.occupy(place);
    } catch (error) {
      const fault = asFault(error);
      if (isTransient(fault)) yield* this.backOff();
      else this.fail(fault);
    }
    let change: Change = "other";
    try {
      if (place.mayExist) yield* this.remove(place);
      if (place.name !== undefined) queues.deleted(this.path, place.name);
      change = "removed";
    } finally {
      if (place.name !== undefined) watches.report(`${this.path}/${place.name}`, change);
    }
  }

  private fail(fault: Fault): void {
    this.owesChild = false;
    this.end(lockFaultOf(this.path, fault));
  }

  /** Gives up the lock, or the wait for it. */
  end(reason: LockFault): void {
    const isFirst = this.state !== "ended";
    this.state = "ended";
    this.context.order.leave(this);
    if (isFirst) this.events.ended(reason);
    this.wake?.();
  }

  turnCame(previous: string | undefined): void {
    this.previous ??= previous;
    // Later, so that closing a client does not let each of its waiters begin before it ends.
    this.context.clock.soon(() => {
      if (this.place?.mayExist === false) this.wake?.();
    });
  }

  /** A holder keeps the lock until its lease lapses. */
  leaseRefused(fault: Fault): void {
    if (this.state === "waiting") this.fail(fault);
  }

  leaseRenewed(): void {
    if (this.state === "waiting" && this.ahead === 0) this.wake?.();
  }

  /** A waiter keeps its place, because the session may survive. */
  leaseLapsed(): void {
    if (this.state === "holding") this.lose("the metadata servers have not confirmed its session in time");
  }

  sessionExpired(): void {
    this.lose("its session has expired");
  }

  /** A holder ends, and a waiter queues again. */
  private lose(why: string): void {
    if (this.place !== undefined) this.place.isLost = true;
    if (this.state === "waiting") this.context.order.join(this);
    if (this.state === "holding") this.end(new LockFault("lock-lost", `lock ${this.path} was lost: ${why}`));
    else this.wake?.();
  }

  private isKept(place: Place): boolean {
    return this.state !== "ended" && !place.isLost;
  }

  private *enqueue(place: Place): Task<void> {
    const { metadata, owner, order, window, watches } = this.context;
    const path = `${this.path}/${place.prefix}`;
    const isWanted = (): boolean => this.isKept(place) || this.owesChild;
    const create: Call<string> = (done) => {
      place.mayExist = true;
      metadata.create(path, owner, "ephemeral-sequential", done);
    };
    while (this.isKept(place) && !order.isNext(this)) yield* this.sleep();
    while (place.name === undefined && isWanted()) {
      try {
        const created = yield* this.owesChild
          ? this.request(path, create)
          : wait<string | undefined>((done) => window.begin(path, isWanted, create, done));
        if (created !== undefined) {
          place.name = created.slice(this.path.length + 1);
          watches.own(created);
        }
        this.owesChild = false;
      } catch (fault) {
        if (!isMetadataFault(fault, "no-node")) throw fault;
        place.mayExist = false;
        if (!isWanted()) return;
        this.owesChild = true;
        yield* createParents(metadata, path, (parent, done) =>
          window.send(parent, (sent) => metadata.createContainer(parent, sent), done),
        );
      }
    }
    if (this.isKept(place)) order.leave(this, place.name);
  }

  /** Waits for the lock and holds it, until the contender ends or loses its place. */
  private *occupy(place: Place): Task<void> {
    while (place.name !== undefined && this.isKept(place)) {
      this.context.lease.keep();
      try {
        if (place.token === undefined) yield* this.watchOwn(place);
        else if (this.state === "holding") yield* this.sleep();
        else yield* this.advance(place, place.name);
      } catch (error) {
        const fault = asFault(error);
        if (fault.code === "no-node") this.lose("its znode was deleted");
        else if (isTransient(fault)) yield* this.backOff();
        else throw fault;
      }
    }
  }

  private *watchOwn(place: Place): Task<void> {
    let hasFired = false;
    const path = `${this.path}/${place.name}`;
    const { stat } = yield* this.request<Znode>(path, (done) =>
      this.context.metadata.get(path, done, ({ type }) => {
        hasFired = true;
        place.token = undefined;
        if (place !== this.place || !this.isKept(place)) return;
        if (type === "deleted") this.lose("its znode was deleted");
        else this.wake?.();
      }),
    );
    // Unlike the sequence number, the zxid does not start again if the parent is recreated.
    if (!hasFired) place.token = stat.createdIn;
  }

  /** Takes the lock, or waits until that may be possible. A stale list is safe: those ahead can only leave. */
  private *advance(place: Place, name: string): Task<void> {
    const { lease, queues, metadata } = this.context;
    const { previous: own, change } = this;
    this.previous = undefined;
    this.change = undefined;
    if (own !== undefined && this.waits) return yield* this.follow(own);
    const known = this.waits ? queues.known(this.path, name) : undefined;
    const queue = known ?? (yield* this.queue());
    this.ahead = positionIn(queue, name);
    const previous = queue[this.ahead - 1]?.name;
    // A deletion of the own znode fires its watch before any later response. But after a reconnection, missed
    // notifications arrive in any order, so only a response may grant the lock.
    if (known !== undefined && previous === undefined && change !== "removed") {
      const path = `${this.path}/${name}`;
      yield* this.request<Znode>(path, (done) => metadata.get(path, done));
    }
    if (place.token === undefined || !this.isKept(place)) return;
    this.backoff.reset();
    if (previous !== undefined && !this.waits)
      this.end(new LockFault("timeout", `lock ${this.path} is held`));
    else if (previous !== undefined) yield* this.follow(previous);
    else if (!lease.isFresh) yield* this.sleep();
    else {
      this.state = "holding";
      this.events.acquired(place.token);
    }
  }

  /** Waits until a znode before its own has changed. */
  private follow(name: string): Task<void> {
    const { queues, watches } = this.context;
    return this.sleep((done) =>
      watches.onChange(`${this.path}/${name}`, (error, change) => {
        this.change = change;
        if (change !== "other") queues.deleted(this.path, name);
        done(error, undefined);
      }),
    );
  }

  /** Persists through any outage, because the session may survive it, and the znode would block the lock. */
  private *remove(place: Place): Task<void> {
    const { metadata } = this.context;
    for (;;) {
      try {
        // A creation whose response was lost has taken effect by now, or never will.
        const name =
          place.name ??
          (yield* readCurrent(metadata, () => this.queue())).find((one) => one.name.startsWith(place.prefix))
            ?.name;
        const path = `${this.path}/${name}`;
        if (name !== undefined)
          yield* this.request<void>(path, (done) => metadata.remove(path, anyVersion, done));
        return;
      } catch (error) {
        const fault = asFault(error);
        if (fault.code === "no-node") return;
        if (!isTransient(fault) && fault.code !== "refused") throw fault;
        yield* this.backOff();
      }
    }
  }

  private request<T>(path: string, call: Call<T>): Task<T> {
    return wait((done) => this.context.window.send(path, call, done));
  }

  private queue(): Task<Queue> {
    return wait((done) => this.context.queues.list(this.path, done));
  }

  private backOff(): Task<void> {
    const { clock } = this.context;
    return this.sleep((done) => {
      const timer = clock.at(clock.monotonic() + this.backoff.next(), () => done(undefined, undefined));
      return () => timer.cancel();
    });
  }

  /** Waits for `wake`, or for `call`, which returns a function that cancels it. */
  private sleep(call?: (done: Done<void>) => () => void): Task<void> {
    return wait<void>((done) => {
      const resume = (error?: Error): void => {
        this.wake = undefined;
        cancel?.();
        done(error, undefined);
      };
      const cancel = call?.(resume);
      this.wake = resume;
    });
  }
}

function isTransient({ code }: Fault): boolean {
  return code === "connection-lost" || code === "session-expired" || code === "busy";
}
