import { type Done, type Task, wait } from "../base/task.ts";
import { type Micros, millisecond, second } from "../base/units.ts";
import {
  anyVersion,
  isMetadataFault,
  type Metadata,
  MetadataFault,
  type Znode,
  type ZnodeStat,
} from "../io/metadata.ts";
import { withRetries } from "../io/metadata-retries.ts";
import { StreamFault } from "./fault.ts";
import type { StreamPorts } from "./stream-ports.ts";

/**
 * A stream that was taken over early is not taken from a responsive owner again for this long. That is below the
 * time after which a client gives up on a record.
 */
const tenure: Micros = 20 * second;
/** How long an owner has to answer a challenge, in addition to the time that metadata writes take. */
const challengeTimeout: Micros = 750 * millisecond;
/** An unanswered challenge also counts for the owner's other streams that are requested up to this much later. */
const verdictTime: Micros = second;
const watchRetryTime: Micros = 250 * millisecond;
/** How often one acquisition looks for the oldest lock. */
const roundsMax = 10;
const contestedMark = "contested_";
const sequenceDigits = 10;

/** This proxy's lock of one stream. */
export interface StreamLock {
  readonly stream: string;
  /** Empty before the znode is created, and after it is released. */
  path: string;
}

/** Why a proxy wants a stream. */
export interface LockRequest {
  /** The proxies that clients have failed to reach. */
  readonly unreachable: ReadonlySet<string>;
  /** When the first record arrived. It may have waited for many other streams since. */
  readonly since: Micros;
}

interface Holder extends Znode {
  readonly path: string;
  readonly address: string;
  /** DistributedLog's writers have their session id in the znode's name, so they are `foreign`. */
  readonly kind: "ordinary" | "contested" | "foreign";
}

export interface StreamLocksOptions {
  readonly ports: StreamPorts;
  readonly metadata: Metadata;
  /** This proxy's address for clients: `host:port`. */
  readonly self: string;
  /** Called after this proxy has deleted the lock of an owner that a client could not reach. */
  readonly onTakeover?: (stream: string, owner: string) => void;
}

/**
 * Decides which proxy owns a stream: the one with the oldest lock znode. Locks only keep proxies from repeatedly
 * taking a stream from each other. Safety comes from fencing, so a proxy may delete the lock of an owner that a
 * client cannot reach.
 *
 * The fault may be that client's own, so the new lock is marked as *contested*. During its tenure, such a lock is
 * deleted only if its owner ignores a challenge: the challenger makes the znode's version odd, and the owner, which
 * watches it, makes it even again.
 */
export class StreamLocks {
  private readonly options: StreamLocksOptions;
  /** The streams whose lock was deleted within the last tenure, oldest first. */
  private readonly deposedAt = new Map<string, Micros>();
  private unresponsive: { readonly session: bigint; readonly until: Micros } | undefined;
  /** By the owner's session: the acquisitions that wait for the result of another one's challenge. */
  private readonly challenges = new Map<bigint, Done<void>[]>();

  constructor(options: StreamLocksOptions) {
    this.options = options;
  }

  /**
   * The caller releases the lock whatever the result.
   * @returns the owner if it is another proxy.
   */
  *acquire(lock: StreamLock, { unreachable, since }: LockRequest): Task<string | undefined> {
    const { metadata, self } = this.options;
    const { stream } = lock;
    this.forgetDepositions();
    // A stream that returns after a failed takeover is contested too.
    const mark = unreachable.size > 0 || this.deposedAt.has(stream) ? contestedMark : "";
    lock.path = yield* withRetries(metadata, (isRetry) => this.create(stream, mark, isRetry));
    for (let round = 0; round < roundsMax; round++) {
      try {
        const holder = yield* this.findHolder(lock);
        if (holder === undefined) return undefined;
        const { address, kind, path } = holder;
        if (kind === "foreign")
          throw new StreamFault(
            "unavailable",
            `stream ${stream} is locked by ${address}, which is not a write proxy`,
          );
        // An earlier process at this address, or a lost response, has left a lock that answers no challenge.
        if (address === self) yield* wait<void>((done) => metadata.remove(path, anyVersion, done));
        else if (!unreachable.has(address) || !(yield* this.depose(lock, holder, since))) return address;
      } catch (fault) {
        if (!isMetadataFault(fault, "no-node") && !isMetadataFault(fault, "bad-version")) throw fault;
      }
    }
    throw new StreamFault("unavailable", `the owner of stream ${stream} keeps changing`);
  }

  private *create(stream: string, mark: string, isRetry: boolean): Task<string> {
    const { metadata, ports, self } = this.options;
    const [parent, prefix] = [`${ports.store.pathOf(stream)}/lock`, lockPrefix(self) + mark];
    if (isRetry) {
      // A lock whose response was lost would keep Apache's writers out for as long as this session lasts.
      const list = (): Task<readonly string[]> => wait((done) => metadata.children(parent, done));
      for (const name of yield* ports.store.readCurrent(list))
        if (name.slice(0, -sequenceDigits) === prefix)
          yield* this.release({ stream, path: `${parent}/${name}` });
    }
    const data = new TextEncoder().encode(self);
    return yield* wait<string>((done) =>
      metadata.create(`${parent}/${prefix}`, data, "ephemeral-sequential", done),
    );
  }

  private *read(path: string): Task<Znode> {
    return yield* wait<Znode>((done) => this.options.metadata.get(path, done));
  }

  /** @returns the oldest lock; undefined if that is `own`. */
  private *findHolder(own: StreamLock): Task<Holder | undefined> {
    const parent = `${this.options.ports.store.pathOf(own.stream)}/lock`;
    const names = yield* wait<readonly string[]>((done) => this.options.metadata.children(parent, done));
    const [oldest] = names.toSorted((a, b) => (a.slice(-sequenceDigits) < b.slice(-sequenceDigits) ? -1 : 1));
    if (oldest === undefined) throw lostLockFault(own.stream);
    const path = `${parent}/${oldest}`;
    if (path === own.path) return undefined;
    const znode = yield* this.read(path);
    const address = new TextDecoder().decode(znode.data);
    const [prefix, ordinary] = [oldest.slice(0, -sequenceDigits), lockPrefix(address)];
    const kind =
      prefix === ordinary ? "ordinary" : prefix === ordinary + contestedMark ? "contested" : "foreign";
    return { ...znode, path, address, kind };
  }

  /** @returns false if the owner keeps the stream. */
  private *depose(own: StreamLock, holder: Holder, since: Micros): Task<boolean> {
    const { metadata, ports, onTakeover } = this.options;
    const { stream } = own;
    if ((yield* this.hasTenure(own, holder)) && (yield* this.isResponsive(holder, since))) return false;
    // Also change the version of the segment list, so that an owner that is alive cannot race with the recovery.
    const path = `${ports.store.pathOf(stream)}/ledgers`;
    const { data, stat } = yield* this.read(path);
    yield* wait((done) =>
      metadata.multi(
        [
          { type: "remove", path: holder.path, version: anyVersion },
          // In a new stream of the same name, the owner's lock and the version may be the same. Our lock is not there.
          { type: "check", path: own.path, version: anyVersion },
          { type: "set", path, data, version: stat.version },
        ],
        done,
      ),
    );
    const values = { owner: holder.address };
    ports.events?.emit({
      action: "deposes the owner of",
      about: [`stream ${stream}`],
      values,
      isHandOver: true,
    });
    onTakeover?.(stream, holder.address);
    return true;
  }

  private *hasTenure(own: StreamLock, { kind, stat }: Holder): Task<boolean> {
    if (kind !== "contested") return false;
    // Both times are from the metadata servers' clock.
    const ageMs = (yield* this.read(own.path)).stat.createdAt - stat.createdAt;
    return Math.abs(ageMs) * millisecond < tenure;
  }

  /** One unanswered challenge decides for all waiting streams of that owner. An answer counts only for its lock. */
  private *isResponsive(holder: Holder, since: Micros): Task<boolean> {
    const { clock } = this.options.ports;
    const session = holder.stat.ephemeralOwner;
    const isKnownSilent = (): boolean =>
      this.unresponsive?.session === session && since < this.unresponsive.until;
    const earlier = this.challenges.get(session);
    if (earlier !== undefined && !isKnownSilent()) yield* wait<void>((done) => earlier.push(done));
    if (isKnownSilent()) return false;
    const waiting: Done<void>[] = [];
    this.challenges.set(session, waiting);
    try {
      if (yield* this.challenge(holder)) return true;
      this.unresponsive = { session, until: clock.monotonic() + verdictTime };
      return false;
    } finally {
      if (this.challenges.get(session) === waiting) this.challenges.delete(session);
      for (const resume of waiting) resume(undefined, undefined);
    }
  }

  /** @returns whether the owner has answered. */
  private *challenge({ path, data, stat }: Holder): Task<boolean> {
    const { metadata, ports } = this.options;
    const { clock } = ports;
    const startedAt = clock.monotonic();
    const { version } = isChallenged(stat)
      ? stat
      : yield* wait<ZnodeStat>((done) => metadata.set(path, data, stat.version, done));
    // The owner needs a notification, a read and a write.
    const deadline = clock.monotonic() + challengeTimeout + 3 * (clock.monotonic() - startedAt);
    for (let isLast = false; !isLast;) {
      const next = Math.min(deadline, clock.monotonic() + challengeTimeout / 3);
      isLast = next === deadline;
      yield* wait<void>((done) => void clock.at(next, () => done(undefined, undefined)));
      const read = (): Task<Znode> => this.read(path);
      if ((yield* isLast ? ports.store.readCurrent(read) : read()).stat.version > version) return true;
    }
    return false;
  }

  /**
   * Answers challenges until the lock is released.
   * @param onLost called if the lock is deleted: by another proxy, with its session, or with its stream.
   */
  hold(lock: StreamLock, onLost: () => void): void {
    const { metadata, ports } = this.options;
    const { clock } = ports;
    const { path, stream } = lock;
    if (path === "") return;
    // The watch and a retry may both fire, and must not each start a new watch.
    let isRenewed = false;
    const renew = (): void => {
      if (!isRenewed) this.hold(lock, onLost);
      isRenewed = true;
    };
    const retry = (): void => void clock.at(clock.monotonic() + watchRetryTime, renew);
    const onRead: Done<Znode> = (error, znode) => {
      if (lock.path === "" || isMetadataFault(error, "closed")) return;
      if (isMetadataFault(error, "no-node")) {
        this.markDeposed(stream);
        onLost();
      } else if (error !== undefined) retry();
      else if (isChallenged(znode.stat))
        metadata.set(path, znode.data, znode.stat.version, (fault) => fault && retry());
    };
    metadata.get(path, onRead, renew);
  }

  private markDeposed(stream: string): void {
    this.deposedAt.delete(stream);
    this.deposedAt.set(stream, this.options.ports.clock.monotonic());
  }

  private forgetDepositions(): void {
    const now = this.options.ports.clock.monotonic();
    for (const [stream, at] of this.deposedAt) {
      if (now - at < tenure) return;
      this.deposedAt.delete(stream);
    }
  }

  *release(lock: StreamLock): Task<void> {
    const { path } = lock;
    if (path === "") return;
    lock.path = "";
    const { metadata } = this.options;
    let wasRetried = false;
    try {
      yield* withRetries(metadata, (isRetry) => {
        wasRetried = isRetry;
        return wait<void>((done) => metadata.remove(path, anyVersion, done));
      });
    } catch (fault) {
      // The lock expires with the session anyway.
      if (!(fault instanceof MetadataFault)) throw fault;
      if (fault.code === "no-node" && !wasRetried) this.markDeposed(lock.stream);
    }
  }
}

export function lostLockFault(stream: string): StreamFault {
  return new StreamFault("unavailable", `the proxy has lost its lock of stream ${stream}`);
}

function lockPrefix(address: string): string {
  return `member_${encodeURIComponent(address)}_`;
}

function isChallenged({ version }: ZnodeStat): boolean {
  return version % 2 === 1;
}
