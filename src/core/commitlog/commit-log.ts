import { assert } from "../base/assert.ts";
import type { Entry, LogEnd } from "../base/entry.ts";
import { bodyOf, emptyLogEnd, endOf, sequenceOf, sessionOf } from "../base/entry.ts";
import type { LogError } from "../base/errors.ts";
import type { Micros } from "../base/units.ts";
import type { MembersAt } from "../raft/members.ts";
import type { Application } from "./application.ts";
import { changeOf } from "./group-entry.ts";
import { HostedProgram } from "./hosted-program.ts";
import type { SessionLimits } from "./limits.ts";
import { readSnapshot, writeSnapshot } from "./log-snapshot.ts";
import { sessionsMaxOf } from "./session-entry.ts";
import { SessionTable } from "./session-table.ts";
import type { StateMachine } from "./state-machine.ts";

/** Told of what the applied entries change, in the middle of `apply`. */
export interface CommitLogEvents {
  session(session: number, change: "opened" | "evicted"): void;
  /** A snapshot is wanted of the state as it is now. */
  point?(at: Micros): void;
}

/** Before any group came to another one. */
const firstFormat = 1;

/**
 * The commit log as a state machine: the session table, the group's configuration and the end of the log, as of the
 * last applied entry. The entries themselves stay in the log on disk.
 */
export class CommitLog implements StateMachine {
  private readonly limits: SessionLimits;
  private readonly events: CommitLogEvents | undefined;
  private readonly program: HostedProgram | undefined;
  private table: SessionTable;
  private end: LogEnd = emptyLogEnd;
  private lastConfiguration: Uint8Array | undefined = undefined;
  private groupFormat = firstFormat;
  private groupStart: LogEnd = emptyLogEnd;
  private latestMembers: MembersAt | undefined = undefined;

  /** @param application what lives on this log, as fresh as the log itself. */
  constructor(limits: SessionLimits, events?: CommitLogEvents, application?: Application) {
    this.limits = limits;
    this.events = events;
    this.program = application && new HostedProgram(application, limits.outcomes);
    this.table = new SessionTable(limits);
  }

  get appliedIndex(): number {
    return this.end.index;
  }

  /** Where the applied log ends: with the sessions and the configuration, what a snapshot starts from. */
  get appliedEnd(): LogEnd {
    return this.end;
  }

  /** The body of the last configuration entry applied; undefined before the first. */
  get configuration(): Uint8Array | undefined {
    return this.lastConfiguration;
  }

  /** The version of the formats that every member of the group reads, and writes from here on. */
  get format(): number {
    return this.groupFormat;
  }

  /** The log's end before its first entry: nobody reads what is before that. */
  get start(): LogEnd {
    return this.groupStart;
  }

  /** Who belongs to the group, as of the last applied entry; undefined while the log names nobody. */
  get members(): MembersAt | undefined {
    return this.latestMembers;
  }

  /** The applied sessions. Whoever wants to write clones first. */
  get sessions(): SessionTable {
    return this.table;
  }

  /**
   * What came of applied commands, one for each index; undefined for one that is not known any more. Nothing at all where no
   * program gave any.
   */
  outcomesOf(indexes: readonly number[]): readonly (Uint8Array | undefined)[] | undefined {
    return this.program?.outcomesOf(indexes);
  }

  /** Why the program does not let these commands into the log; undefined if it does. */
  refusal(bodies: readonly Uint8Array[]): LogError | undefined {
    return this.program?.refusal(bodies);
  }

  apply(entries: readonly Entry[]): void {
    for (const entry of entries) {
      assert(entry.index === this.end.index + 1, "entries are applied in log order, each once");
      this.end = endOf(entry);
      if (entry.kind === "configuration") this.change(entry);
      else if (entry.kind === "session") this.opened(entry);
      else {
        applyAppend(this.table, entry);
        if (entry.kind === "data") this.program?.apply(entry);
      }
    }
  }

  private change(entry: Entry): void {
    const change = changeOf(entry);
    if (change === undefined) this.lastConfiguration = bodyOf(entry).slice();
    else if (change.kind === "format") this.groupFormat = Math.max(this.groupFormat, change.version);
    else if (change.kind === "point") this.events?.point?.(change.at);
    else if (change.kind === "members") this.latestMembers = { index: entry.index, members: change.members };
    // Two leaders may have moved it, each by what it knew.
    else if (change.before.index > this.groupStart.index) this.groupStart = change.before;
  }

  private opened(entry: Entry): void {
    const evicted = applyOpening(this.table, entry, this.limits.sessionsMax);
    this.events?.session(entry.index, "opened");
    for (const session of evicted) this.events?.session(session, "evicted");
  }

  snapshot(): IterableIterator<Uint8Array> {
    const state = {
      end: this.end,
      format: this.groupFormat,
      start: this.groupStart,
      members: this.latestMembers,
      configuration: this.lastConfiguration,
    };
    const sessions = this.table.snapshot();
    const program = this.program?.snapshot();
    const chunks = writeSnapshot(state, sessions, program);
    const snapshot: IterableIterator<Uint8Array> = {
      next: () => chunks.next(),
      // A generator that has not begun, or waits in another part, would not tell them.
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
    const { state, sessions, program } = readSnapshot(chunks);
    const table = SessionTable.from(this.limits, sessions);
    this.program?.restore(program, state.end.index);
    this.table = table;
    this.end = state.end;
    this.lastConfiguration = state.configuration;
    this.groupFormat = state.format;
    this.groupStart = state.start;
    this.latestMembers = state.members;
  }
}

/**
 * Applies an entry that opens a session to a table of sessions: at the leader's gate as at every node, before it is committed
 * and after.
 * @param own the node's own limit, for entries that tell none.
 * @returns the sessions that it evicted.
 */
export function applyOpening(table: SessionTable, entry: Entry, own: number): readonly number[] {
  return table.open(entry.index, sessionsMaxOf(entry, own));
}

/**
 * Applies a data entry to a table of sessions. The leader let only the next sequence of a live session into the log,
 * against a table of everything before it, so whoever applies the same log finds the same.
 */
export function applyAppend(table: SessionTable, entry: Entry): void {
  const session = sessionOf(entry);
  if (session === 0) return;
  const recorded = table.record(session, sequenceOf(entry), entry.index);
  assert(recorded, "an entry of a session is in the log only as the next of a live session");
}
