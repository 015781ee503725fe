import type { Clock } from "../io/clock.ts";
import type { Disk } from "../io/disk.ts";

/** A committed client entry. It has the same content and index on every node. */
export interface Command {
  readonly index: number;
  readonly term: number;
  /** A view into a larger block: copy it before keeping or modifying it. */
  readonly body: Uint8Array;
  /** Whether the entry precedes the log's switch to the application's `logFormat`, so that the earlier rules apply. */
  readonly isLegacy?: boolean;
}

/** The leader's clocks, in whole milliseconds. */
export interface LeaderTime {
  /** Since the Unix epoch. It may jump in either direction, also when the leader changes. */
  readonly wallMs: number;
  /** Never decreases within a term. Values of different terms cannot be compared. */
  readonly monotonicMs: number;
}

/** What a query may depend on besides the state. */
export interface QueryContext {
  /** The wall clock of the node that answers, in whole milliseconds since the Unix epoch. */
  readonly wallMs: number;
}

/** A range of the body of an entry, as `apply` received that body. */
export interface EntrySlice {
  readonly index: number;
  readonly offset: number;
  readonly length: number;
}

/** The answer to a query that should wait. `notYet` creates it. */
export class NotYet<Answer = unknown> {
  readonly key: string;
  readonly answerAtTimeout: Answer;

  constructor(key: string, answerAtTimeout: Answer) {
    this.key = key;
    this.answerAtTimeout = answerAtTimeout;
  }
}

/**
 * Returned by `answerQuery` to make a query wait. The node asks again each time that the program wakes `key`.
 * @param answerAtTimeout what the client receives when its wait ends, or at once if it does not wait.
 */
export function notYet<Answer>(key: string, answerAtTimeout: Answer): NotYet<Answer> {
  if (typeof key !== "string") throw new TypeError("the key of notYet must be a string");
  return new NotYet(key, answerAtTimeout);
}

/** The log of the node that runs a program. The replicated state must not depend on anything that it returns. */
export interface ProgramLog {
  readonly clock: Clock;
  /** The size of a segment. Retention frees disk space in these units. */
  readonly segmentBytes: number;
  /** The free space of the node's disk, as recently measured: 0 while the log finds it full, Infinity if unknown. */
  freeBytes(): number;
  /** The index of the first entry that retention has not deleted. */
  firstIndex(): number;
  /**
   * Reads the bodies of applied commands, in the order of `indexes`: as many as fit in `bytesMax`, and at least one.
   * One that is deleted or unreadable is undefined. They are views into larger blocks. `done` may be called at once.
   */
  readMany(
    indexes: readonly number[],
    bytesMax: number,
    done: (bodies: readonly (Uint8Array | undefined)[]) => void,
  ): void;
  /** Appends a command, if this node leads. It is not retried. `done` is called once it is applied, or has failed. */
  append(body: Uint8Array, done: (error: Error | undefined) => void): void;
  /**
   * Answers the queries that wait for `key` again, once the current commands are applied.
   * @param count only so many, beginning with the one that has been asleep longest. Default: all.
   */
  wake(key: string, count?: number): void;
}

/**
 * A replicated state machine on a Raft group. Its state depends only on the group's entries, so it must not
 * use a clock, randomness or node settings. The leader puts any timestamp or random value into an entry.
 */
export interface Application {
  /**
   * Identifies the program in all its versions: up to 64 letters, digits, ".", "_" and "-". The log records it for
   * good, and a node with any other program then refuses to apply that log.
   */
  readonly programName?: string;
  /**
   * Answers `LogClient.query`, if the program also has a `programName`. It must not change the state.
   * @param input any JSON value, from any client that may read.
   * @returns a JSON value of at most 1 MiB, or `notYet`. A program with `slicesOf` returns bytes instead of JSON.
   * @throws Refusal for the client. Any other exception fails only the query.
   */
  answerQuery?(input: unknown, context: QueryContext): unknown;
  /** Called once by a node, before it restores or applies anything. */
  attachLog?(log: ProgramLog): void;
  /**
   * Called by the leader just before a command enters the log, and possibly again if Raft defers it. A retry of a
   * command that is already in the log keeps its first stamp. An exception refuses the append.
   * @param body any bytes that a client has sent. They may be overwritten.
   * @returns the body to store.
   */
  stampCommand?(body: Uint8Array, time: LeaderTime): Uint8Array;
  /**
   * For a program that leaves large values in the log. The node appends the bytes of these slices to the result, in
   * order, before it sends it to a client. It stops at a slice that it cannot read or that exceeds 4 MiB per response,
   * so the client must be able to read the remaining ones itself. It must not throw.
   * @param result the outcome of a command, the answer to a query, or a query's refusal in JSON.
   */
  slicesOf?(result: Uint8Array): readonly EntrySlice[];
  /**
   * For a program with `neededFrom`, whose readers need no other entries: an estimate of the size of its snapshot. Retention is
   * then on by default, the log grows by four times this size between snapshots, and `trim` stops at `neededFrom`.
   */
  readonly stateBytes?: number;
  /**
   * Set by `Program`: the directory format that its current rules need. The leader switches the log to it once every
   * member supports it.
   */
  readonly logFormat?: number;
  /** Whether an outcome of `apply` means that the command was refused. Tails omit such commands, or mark them. */
  isRefusalOutcome?(outcome: Uint8Array): boolean;
  /** For a program whose data is the entries themselves: no retention or trim may delete any. */
  readonly needsWholeLog?: boolean;
  /**
   * For a program that persists its own state: the index of the last command whose effect is on disk. It
   * receives only later commands. Omit this if the state is in memory.
   */
  readonly appliedIndex?: number;
  /**
   * Applies the next command. Each command is delivered once, in log order. After a restart, those after the
   * last snapshot are delivered again.
   * @returns the outcome for the client, at most `outcomeBytesMax`. Report a rejected command as an outcome
   * too: an exception is a bug, and stops the node at this entry.
   */
  apply(command: Command): Uint8Array;
  /**
   * Asked by the leader before a command enters the log, for commands that `apply` or `snapshot` could not handle. It looks at
   * the bytes only. @returns why the append is refused; undefined to accept it.
   */
  whyNotAppendable?(body: Uint8Array): string | undefined;
  /**
   * A point-in-time copy of the state, in chunks of at most `snapshotChunkBytesMax`. Commands are applied
   * between chunks, and must not affect the remaining ones; `SnapshotMap` ensures that.
   */
  snapshot(): Iterator<Uint8Array>;
  /**
   * Replaces the state with that of a snapshot.
   * @param chunks all the chunks that `snapshot` produced, in order.
   * @param index the last entry that the snapshot covers. A node always supplies it.
   */
  restore(chunks: Iterable<Uint8Array>, index?: number): void;
  /**
   * For a program with a large state: starts a restore in steps, which a node then uses instead of `restore`.
   * Commands may be applied between the steps, and the restore may be abandoned.
   */
  restorer?(): Restorer;
  /**
   * For a program whose commands take long for their size: the bytes of entries that are applied in one turn,
   * unless one is larger. Default: all that are committed and in memory.
   */
  readonly turnBytesMax?: number;
  /** For a program whose commands are never retried: how many outcomes to keep. At least 1,024. */
  readonly keptOutcomesMax?: number;
  /**
   * For a program whose state refers to entries. The leader asks before retention deletes any, and again at each
   * check while some are held back.
   * @param starts the indexes at which retention would let the log start, ascending.
   * @returns the index before which the program needs no entry.
   */
  neededFrom?(starts: readonly number[], outlook: RetentionOutlook): number;
  /**
   * For a program that deletes its own data by age, in a group without retention by age.
   * @returns a number that grows with the state, and is the same on every node; undefined while no data can expire.
   */
  agePosition?(): number | undefined;
  /** For a program that keeps data derived from the log in files of its own. */
  readonly derived?: DerivedFiles;
  /**
   * For a program that serves clients itself. Called in a separate turn when this node's role or leader
   * changes. The replicated state must not depend on it.
   */
  roleChanged?(): void;
}

/** Builds a new state beside the current one, which is not affected until `install`. */
export interface Restorer {
  /** Takes the snapshot's next chunk. It is a view into a larger block: copy what must be kept. */
  add(chunk: Uint8Array): void;
  /** Replaces the state, after the last chunk. */
  install(): void;
}

/** Why retention wants to delete entries, and which it will want to delete next. An index of 0 means none. */
export interface RetentionOutlook {
  /** For each possible start, the bytes of the entries that it would delete. */
  readonly bytes: readonly number[];
  /** The entries before this index exceed the size limit. Those before any later start are only too old. */
  readonly oversizedBefore: number;
  /** The entries before these indexes have reached three quarters of the age limit, and of the size limit. */
  readonly soon: { readonly oldBefore: number; readonly oversizedBefore: number };
}

/** Local files that a program can rebuild from the log. Their errors are its own: they never fail the node. */
export interface DerivedFiles {
  /**
   * Called before the state is restored.
   * @param owner identifies the log directory. Files with another owner describe another log.
   */
  open(
    place: { readonly disk: Disk; readonly directory: string; readonly owner: number },
    done: () => void,
  ): void;
  /**
   * Makes the data of the entries up to `index` durable. A snapshot or checkpoint at that index waits for it,
   * because a restart does not replay those entries.
   */
  flush(index: number, done: () => void): void;
  close(done: () => void): void;
}

/** `stateBytes`, if it applies. */
export function stateBytesOf(application: Application | undefined): number | undefined {
  return application?.neededFrom === undefined ? undefined : application.stateBytes;
}

/**
 * Limits write amplification: between two copies of the state, the log must grow by this multiple of the state's size.
 */
export const stateSizeFactor = 4;

export const snapshotChunkBytesMax: number = 256 * 1_024;

/** The outcome of a command that has none. */
export const noOutcome: Uint8Array = new Uint8Array(0);
