import { type Task, wait } from "../base/task.ts";
import { type Micros, millisecond, second } from "../base/units.ts";
import type { Clock } from "../io/clock.ts";
import { type Disk, DiskFault, type DiskFile, isMissing, removeFile } from "../io/disk.ts";
import { asFault } from "../io/faults.ts";
import { pause } from "../io/pause.ts";
import { PeriodicTask } from "../io/periodic-task.ts";
import { between, type Random } from "../io/random.ts";
import { BackupFault } from "./fault.ts";

/** How long a writer must see a claim without a heartbeat, on its own monotonic clock, before it removes it. */
export const leaseTimeout: Micros = 30 * second;
const heartbeatsPerTimeout = 15;
const pollIntervalMin: Micros = 100 * millisecond;

export interface LeasePorts {
  readonly disk: Disk;
  /** The backup's directory. */
  readonly path: string;
  readonly clock: Clock;
  readonly random: Random;
  /** Whether the caller holds a lock that excludes every other process with this flag, and ends with its process. */
  readonly hasLocalLock: boolean;
  readonly timeout: Micros;
  /** Called repeatedly while another claim may be a dead process's. It may throw, to stop waiting. */
  waiting(): void;
}

/** A claim, such as `.lock-writer-shared-0123456789abcdef`, or one of its heartbeats or staged files. */
const namePattern = /^(\.lock-(?:writer|reader)-(?:local|shared)-[0-9a-f]{16})(?:\.\w+-\d+)?$/;
const claimOf = (name: string): string | undefined => namePattern.exec(name)?.[1];
const isClaim = (name: string): boolean => claimOf(name) === name;

/**
 * The lock of a backup's directory. It needs only to create, list, rename and remove files, and compares no clocks.
 *
 * A writer creates its claim, and holds the lease if it then sees no other: of any two, at least one sees the other.
 * It loses the lease when another writer removes the claim. That may happen while it is merely paused, so safety does
 * not depend on the timeout:
 *
 *     holder      stages a file  ->  sees its claim       ->  renames the file
 *     successor   removes claim  ->  removes staged files ->  reads the directory
 *
 * Either the rename fails, or the successor reads its result. A reader's claim only keeps files from being deleted.
 */
export class BackupLease {
  private readonly ports: LeasePorts;
  private readonly claim: string;
  private readonly heartbeat: PeriodicTask;
  private beats = 0;
  private staged = 0;
  private draws = 0;
  private beatEnded: (() => void) | undefined;

  constructor(ports: LeasePorts, role: "writer" | "reader") {
    this.ports = ports;
    this.claim = `.lock-${role}-${ports.hasLocalLock ? "local" : "shared"}-${this.newToken()}`;
    this.heartbeat = new PeriodicTask(ports, {
      name: "backup-lease",
      round: () => this.beat(),
      next: () => ports.timeout / heartbeatsPerTimeout,
    });
  }

  /** Random, and never used again by any process. */
  newToken(): string {
    const { random, clock } = this.ports;
    const word = (): string =>
      random
        .draw(`backup-lease.${this.draws++}`, clock.monotonic() >>> 0)
        .toString(16)
        .padStart(8, "0");
    return word() + word();
  }

  /** Waits for the claims of dead processes to expire. @throws DiskFault locked if a live process has one. */
  *acquire(): Task<void> {
    for (;;) {
      yield* this.outwaitOthers();
      yield* this.create(this.claim);
      const others = yield* this.others();
      if (!others.some(isClaim)) {
        for (const name of others) yield* this.unlink(name);
        return this.heartbeat.runWithin(0);
      }
      yield* this.unlink(this.claim);
      yield* this.pauseRandomly();
    }
  }

  /** For a reader, which waits for no other process. Call it before reading the manifest. */
  *share(): Task<void> {
    yield* this.create(this.claim);
    this.heartbeat.runWithin(0);
  }

  /** A fault is ignored, because what remains expires. */
  *release(): Task<void> {
    this.heartbeat.stop();
    if (this.heartbeat.isRunning)
      yield* wait<void>((done) => {
        this.beatEnded = () => this.ports.clock.soon(() => done(undefined, undefined));
      });
    try {
      for (const name of yield* this.list()) if (claimOf(name) === this.claim) yield* this.unlink(name);
    } catch (error) {
      asFault(error);
    }
  }

  /** @throws BackupFault lock-lost. */
  *check(): Task<void> {
    if (!(yield* this.list()).includes(this.claim)) throw this.lost();
  }

  *hasReaders(): Task<boolean> {
    return (yield* this.others()).some((name) => isClaim(name) && name.startsWith(".lock-reader"));
  }

  /**
   * Creates or replaces a file, unless the lease is lost. Its name is not synced.
   * @throws BackupFault lock-lost.
   */
  *publish(name: string, bytes: Uint8Array): Task<void> {
    const { disk, path } = this.ports;
    const staged = `${this.claim}.staged-${this.staged++}`;
    yield* this.create(staged, bytes);
    yield* this.check();
    try {
      yield* wait<void>((done) => disk.rename(`${path}/${staged}`, `${path}/${name}`, done));
    } catch (error) {
      throw isMissing(error) ? this.lost() : error;
    }
  }

  /**
   * Removes a file, unless the lease is lost. A process can be paused between the check and the removal, so the file
   * must be one that no successor can use, and whose name is never used again.
   * @throws BackupFault lock-lost.
   */
  *remove(name: string): Task<void> {
    yield* this.check();
    yield* this.unlink(name);
  }

  private *outwaitOthers(): Task<void> {
    const { clock, path, timeout, hasLocalLock } = this.ports;
    const watched = new Map<string, { readonly since: Micros; readonly names: readonly string[] }>();
    for (; ; yield* this.pauseRandomly()) {
      // This process may be paused too. Only the time between two listings counts.
      const listedAfter = clock.monotonic();
      const names = yield* this.others();
      const listedBefore = clock.monotonic();
      let isWaiting = false;
      for (const claim of names.filter(isClaim)) {
        const first = watched.getOrInsertComputed(claim, () => ({ since: listedBefore, names }));
        if (names.some((name) => claimOf(name) === claim && !first.names.includes(name)))
          throw new DiskFault("locked", `${path} is in use by another backup, restore or verification`);
        const isDead = hasLocalLock && claim.includes("-local-");
        if (isDead || listedAfter - first.since >= timeout) yield* this.unlink(claim);
        else isWaiting = true;
      }
      if (!isWaiting) return;
      this.ports.waiting();
    }
  }

  /** Each heartbeat is a new file, because mounts of object stores cannot modify one. */
  private *beat(): Task<void> {
    try {
      this.beats += 1;
      yield* this.create(`${this.claim}.beat-${this.beats}`);
      yield* this.unlink(`${this.claim}.beat-${this.beats - 1}`);
    } finally {
      this.beatEnded?.();
    }
  }

  private *create(name: string, bytes?: Uint8Array): Task<void> {
    const { disk, path } = this.ports;
    const file = yield* wait<DiskFile>((done) => disk.open(`${path}/${name}`, "new", done));
    try {
      if (bytes === undefined) return;
      if (bytes.length > 0) yield* wait<void>((done) => file.write(0, [bytes], done));
      yield* wait<void>((done) => file.sync(done));
    } finally {
      yield* wait<void>((done) => file.close(done));
    }
  }

  private list(): Task<readonly string[]> {
    return wait((done) => this.ports.disk.list(this.ports.path, done));
  }

  /** The claims, heartbeats and staged files of other processes. */
  private *others(): Task<readonly string[]> {
    return (yield* this.list()).filter((name) => (claimOf(name) ?? this.claim) !== this.claim);
  }

  private unlink(name: string): Task<void> {
    return removeFile(this.ports.disk, `${this.ports.path}/${name}`);
  }

  private pauseRandomly(): Task<void> {
    const { clock, random } = this.ports;
    const draw = random.draw("backup-lease.pause", clock.monotonic() >>> 0);
    return pause(clock, between(draw, pollIntervalMin, 3 * pollIntervalMin));
  }

  private lost(): BackupFault {
    return new BackupFault(
      "lock-lost",
      `another backup has taken over ${this.ports.path}, because this one stalled for too long`,
    );
  }
}

/** Runs a task as the only writer of a backup's directory, which must exist. @throws DiskFault locked. */
export function* withLease<T>(ports: LeasePorts, work: (lease: BackupLease) => Task<T>): Task<T> {
  const lease = new BackupLease(ports, "writer");
  try {
    yield* lease.acquire();
    return yield* work(lease);
  } finally {
    yield* lease.release();
  }
}
