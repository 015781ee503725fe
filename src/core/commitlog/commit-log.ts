import { assert } from "../base/assert.ts";
import { bodyOf, type Entry, emptyLogEnd, endOf, type LogEnd, sequenceOf, sessionOf } from "../base/entry.ts";
import type { LogError } from "../base/errors.ts";
import type { Micros } from "../base/units.ts";
import type { MembersAt } from "../raft/members.ts";
import type { Application, Restorer } from "./application.ts";
import { DataMarks } from "./data-marks.ts";
import { changeOf } from "./group-entry.ts";
import { HostedProgram } from "./hosted-program.ts";
import type { SessionLimits } from "./limits.ts";
import { type GroupState, SnapshotReader, writeSnapshot } from "./log-snapshot.ts";
import { checkRecorded, checkSnapshotWriter, nameIn, nameOf, type ProgramName } from "./program-name.ts";
import type { Refusals } from "./refusals.ts";
import { sessionsMaxOf } from "./session-entry.ts";
import { SessionKey } from "./session-key.ts";
import { SessionTable } from "./session-table.ts";
import type { StateMachine } from "./state-machine.ts";

/** Callbacks for the effects of applied entries. They are called from within `apply`. */
export interface CommitLogEvents {
  session(session: number, change: "opened" | "evicted"): void;
  /** A snapshot marker was applied: take a snapshot of the current state. */
  snapshotMarker?(at: Micros): void;
}

/** Each step throws LogError damaged if the snapshot is corrupt. */
export interface LogRestorer extends Restorer {
  /** Checks that the last chunk has been added. */
  checkComplete(): void;
}

/** The format of a group that was never upgraded. */
const firstFormat = 1;

/**
 * The commit log as a state machine: the session table, the group's configuration and the end of the log, as of the
 * last applied entry. The entries themselves stay in the log on disk.
 */
export class CommitLog implements StateMachine {
  private readonly limits: SessionLimits;
  private readonly events: CommitLogEvents | undefined;
  private readonly program: HostedProgram | undefined;
  private readonly ownName: ProgramName;
  private table: SessionTable;
  private end: LogEnd = emptyLogEnd;
  private lastConfiguration: Uint8Array | undefined = undefined;
  private groupFormat = firstFormat;
  private groupStart: LogEnd = emptyLogEnd;
  private latestMembers: MembersAt | undefined = undefined;
  private dataMarks = new DataMarks();

  /** @param application the program on this log, in its initial state. */
  constructor(limits: SessionLimits, events?: CommitLogEvents, application?: Application) {
    this.limits = limits;
    this.events = events;
    this.program = application && new HostedProgram(application, limits.outcomes);
    this.ownName = nameOf(application);
    this.table = new SessionTable(limits);
  }

  get appliedIndex(): number {
    return this.end.index;
  }

  /** The end of the applied entries. */
  get appliedEnd(): LogEnd {
    return this.end;
  }

  /** The last session key, or body of an unknown configuration entry; undefined before the first. */
  get configuration(): Uint8Array | undefined {
    return this.lastConfiguration;
  }

  /** The format version that all members support and now write. */
  get format(): number {
    return this.groupFormat;
  }

  /** The format that the program's current rules need; undefined if the log has it. */
  get wantedFormat(): number | undefined {
    const wanted = this.program?.logFormat ?? 0;
    return wanted > this.groupFormat ? wanted : undefined;
  }

  /** The log end before the first entry. Earlier entries are never read. */
  get start(): LogEnd {
    return this.groupStart;
  }

  /** No applied entry after this index has data. */
  get lastDataIndex(): number {
    return this.dataMarks.lastData;
  }

  /** No entry between this index and the log's first one had data. */
  get lastDeletedDataIndex(): number {
    return this.dataMarks.lastDataUpTo(this.groupStart.index);
  }

  /** The members as of the last applied entry; undefined until the log has a configuration. */
  get members(): MembersAt | undefined {
    return this.latestMembers;
  }

  /** The name of the program that the log has recorded. */
  get programName(): string | undefined {
    return this.program?.recordedName;
  }

  get hasProgramFailed(): boolean {
    return this.program?.hasFailed === true;
  }

  /** Undefined without a program. */
  get refusals(): Pick<Refusals, "has" | "knownFrom"> | undefined {
    return this.program?.refusals;
  }

  /** The applied sessions. Clone the table before modifying it. */
  get sessions(): SessionTable {
    return this.table;
  }

  /**
   * The outcome of each of these applied commands, or undefined for one that is no longer known. Returns
   * undefined instead of a list if there is no program or all outcomes are empty.
   */
  outcomesOf(indexes: readonly number[]): readonly (Uint8Array | undefined)[] | undefined {
    return this.program?.outcomesOf(indexes);
  }

  /** Why the program rejects these commands; undefined if it accepts them. */
  refusal(bodies: readonly Uint8Array[]): LogError | undefined {
    return this.program?.refusal(bodies);
  }

  apply(entries: readonly Entry[]): void {
    for (const entry of entries) {
      assert(entry.index === this.end.index + 1, "entries are applied in log order, each once");
      // Before the entry counts as applied, so that a node with another program confirms no later read.
      if (entry.kind === "no-op") this.recordName(nameIn(entry));
      this.end = endOf(entry);
      if (entry.kind === "configuration") this.change(entry);
      else if (entry.kind === "session") this.opened(entry);
      else {
        applyAppend(this.table, entry);
        if (entry.kind !== "data") continue;
        this.dataMarks.lastData = entry.index;
        this.program?.apply(entry, this.groupFormat);
      }
    }
  }

  private recordName(name: string | undefined): void {
    if (name === undefined) return;
    checkRecorded(name, this.ownName);
    if (this.program !== undefined) this.program.recordedName = name;
  }

  private change(entry: Entry): void {
    const change = changeOf(entry);
    if (change === undefined) this.lastConfiguration = bodyOf(entry).slice();
    else if (change.kind === "format") this.groupFormat = Math.max(this.groupFormat, change.version);
    else if (change.kind === "point") {
      this.dataMarks.mark(entry.index);
      this.events?.snapshotMarker?.(change.at);
    } else if (change.kind === "members")
      this.latestMembers = { index: entry.index, members: change.members };
    // Two leaders may each have moved the start, so never move it back.
    else if (change.before.index > this.groupStart.index) this.groupStart = change.before;
    if (change?.kind !== "start") return;
    this.dataMarks.startAfter(this.groupStart.index);
    this.program?.refusals.forgetBefore(this.groupStart.index + 1);
  }

  private opened(entry: Entry): void {
    // Earlier releases have no use for this part of the state, but keep it in their snapshots.
    if (SessionKey.isKey(bodyOf(entry))) this.lastConfiguration = bodyOf(entry).slice();
    const evicted = applyOpening(this.table, entry, this.limits.sessionsMax);
    this.events?.session(entry.index, "opened");
    for (const session of evicted) this.events?.session(session, "evicted");
  }

  /** Calls `done`, perhaps at once, when the program's own files are durable up to an applied entry. */
  flush(index: number, done: () => void): void {
    if (this.program === undefined) done();
    else this.program.flush(index, done);
  }

  snapshot(): IterableIterator<Uint8Array> {
    const state = {
      end: this.end,
      format: this.groupFormat,
      start: this.groupStart,
      members: this.latestMembers,
      configuration: this.lastConfiguration,
      dataMarks: this.dataMarks.saved,
    };
    const sessions = this.table.snapshot();
    const program = this.program?.snapshot();
    const chunks = writeSnapshot(state, sessions, program);
    const snapshot: IterableIterator<Uint8Array> = {
      next: () => chunks.next(),
      // Close these explicitly: a generator that has not started, or is suspended in another part, would not.
      return: () => {
        sessions.return?.();
        program?.state.return?.();
        return chunks.return(undefined);
      },
      [Symbol.iterator]: () => snapshot,
    };
    return snapshot;
  }

  restore(chunks: Iterable<Uint8Array>): void {
    const restorer = this.restorer();
    for (const chunk of chunks) restorer.add(chunk);
    restorer.install();
  }

  /** Starts a restore in steps. Entries may be applied between them. */
  restorer(): LogRestorer {
    const program = this.program?.restorer();
    let hasState = false;
    const reader = new SnapshotReader((chunk) => {
      hasState = true;
      program?.add(chunk);
    });
    return {
      add: (chunk) => reader.add(chunk),
      checkComplete: () => void reader.finish(),
      install: () => {
        const { state, sessions, outcomes } = reader.finish();
        checkSnapshotWriter(hasState || outcomes.length > 0, this.ownName);
        const table = SessionTable.from(this.limits, sessions);
        program?.install(outcomes, state.end.index);
        this.install(state, table);
      },
    };
  }

  private install(state: GroupState, table: SessionTable): void {
    this.table = table;
    this.end = state.end;
    this.dataMarks = new DataMarks(state.dataMarks ?? { lastData: state.end.index, marks: [] });
    this.lastConfiguration = state.configuration;
    this.groupFormat = state.format;
    this.groupStart = state.start;
    this.latestMembers = state.members;
  }
}

/**
 * Applies a session-opening entry to a session table. Used both by the leader's admission check and after the
 * commit.
 * @param localLimit this node's session limit, for entries that carry none.
 * @returns the evicted sessions.
 */
export function applyOpening(table: SessionTable, entry: Entry, localLimit: number): readonly number[] {
  return table.open(entry.index, sessionsMaxOf(entry, localLimit));
}

/**
 * Applies a data entry to a session table. The leader admitted only the next sequence of a live session,
 * checked against all earlier entries, so this holds on every node that applies the same log.
 */
export function applyAppend(table: SessionTable, entry: Entry): void {
  const session = sessionOf(entry);
  if (session === 0) return;
  const recorded = table.record(session, sequenceOf(entry), entry.index);
  assert(recorded, "a session's entry in the log has the next sequence of a live session");
}
