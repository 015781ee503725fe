import { type Done, type Task, wait } from "../base/task.ts";
import { millisecond, second } from "../base/units.ts";
import { Backoff } from "../io/backoff.ts";
import { readCurrent } from "../io/current-metadata.ts";
import { asFault, type Fault } from "../io/faults.ts";
import { anyVersion, isMetadataFault, type Znode } from "../io/metadata.ts";
import { createParents } from "../io/parents.ts";
import { LockFault, lockFaultOf } from "./fault.ts";
import type { LockPorts } from "./lock-ports.ts";
import { contenderPrefix, positionIn, type Queue } from "./lock-znodes.ts";
import type { SessionLease } from "./session-lease.ts";
import type { SharedQueues } from "./shared-queues.ts";
import type { SharedWatches } from "./shared-watches.ts";

const retryDelays = { min: 20 * millisecond, max: second };

/** What the contenders of one client share. */
export interface LockContext extends LockPorts {
  readonly lease: SessionLease;
  readonly queues: SharedQueues;
  readonly watches: SharedWatches;
  /** The data of their znodes. It shows an operator who holds a lock. */
  readonly owner: Uint8Array;
  /** An id that no other znode of any client has. */
  newId(): string;
  jitter(): number;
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
  /** Undefined until the response to its creation has arrived. */
  name?: string;
  /** The zxid of its creation, while it is being watched. */
  token?: bigint | undefined;
  /** It was deleted, or its session has expired. */
  isLost: boolean;
}

/** One acquisition of a lock: it queues, holds the lock, and removes its znode however it ends. */
export class Contender {
  /** How many contenders were before this one when it last looked. */
  ahead: number | undefined;
  private readonly context: LockContext;
  private readonly path: string;
  private readonly events: ContenderEvents;
  private readonly backoff: Backoff;
  /** Only moves forward. */
  private state: "waiting" | "holding" | "ended" = "waiting";
  /** The only znode of this contender that may exist. */
  private place: Place | undefined;
  /** Ends the current `sleep`. */
  private wake: (() => void) | undefined;

  constructor(context: LockContext, path: string, events: ContenderEvents) {
    this.context = context;
    this.path = path;
    this.events = events;
    this.backoff = new Backoff(retryDelays, () => context.jitter());
  }

  /**
   * Completes once the contender has ended and its znode is gone.
   * @throws MetadataFault closed or not-authorised, if the znode may remain for the rest of the session.
   */
  *run(): Task<void> {
    while (this.state !== "ended") {
      const place: Place = { prefix: contenderPrefix(this.context.newId()), isLost: false };
      this.place = place;
      try {
        yield* this.enqueue(place);
        yield* this.occupy(place);
      } catch (error) {
        const fault = asFault(error);
        if (isTransient(fault)) yield* this.backOff();
        else this.end(lockFaultOf(this.path, fault));
      }
      yield* this.remove(place);
    }
  }

  /** Gives up the lock, or the wait for it. */
  end(reason: LockFault): void {
    const isFirst = this.state !== "ended";
    this.state = "ended";
    if (isFirst) this.events.ended(reason);
    this.wake?.();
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
    if (this.state === "holding") this.end(new LockFault("lock-lost", `lock ${this.path} was lost: ${why}`));
    else this.wake?.();
  }

  private isKept(place: Place): boolean {
    return this.state !== "ended" && !place.isLost;
  }

  private *enqueue(place: Place): Task<void> {
    const { metadata, owner } = this.context;
    const path = `${this.path}/${place.prefix}`;
    while (place.name === undefined && this.isKept(place)) {
      try {
        const created = yield* wait<string>((done) =>
          metadata.create(path, owner, "ephemeral-sequential", done),
        );
        place.name = created.slice(this.path.length + 1);
      } catch (fault) {
        if (!isMetadataFault(fault, "no-node")) throw fault;
        yield* createParents(metadata, path, (parent, done) => metadata.createContainer(parent, done));
      }
    }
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
    const { stat } = yield* wait<Znode>((done) =>
      this.context.metadata.get(`${this.path}/${place.name}`, done, ({ type }) => {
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
    const { lease, watches } = this.context;
    const queue = yield* this.queue();
    this.ahead = positionIn(queue, name);
    const previous = queue[this.ahead - 1]?.name;
    // A deletion of the own znode fires its watch before a list can show it.
    if (place.token === undefined || !this.isKept(place)) return;
    this.backoff.reset();
    if (previous !== undefined)
      yield* this.sleep((done) => watches.onChange(`${this.path}/${previous}`, done));
    else if (!lease.isFresh) yield* this.sleep();
    else {
      this.state = "holding";
      this.events.acquired(place.token);
    }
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
        if (name !== undefined)
          yield* wait<void>((done) => metadata.remove(`${this.path}/${name}`, anyVersion, done));
        return;
      } catch (error) {
        const fault = asFault(error);
        if (fault.code === "no-node") return;
        if (!isTransient(fault) && fault.code !== "refused") throw fault;
        yield* this.backOff();
      }
    }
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
