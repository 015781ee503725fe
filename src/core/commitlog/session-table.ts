import { assert } from "../base/assert.ts";
import { LogError } from "../base/errors.ts";
import { type SessionLimits, sessionsCeiling } from "./limits.ts";

/** How an append's sequence relates to its session's earlier appends. */
export type SequenceStatus =
  /** The next sequence of its session. */
  | { readonly kind: "fresh" }
  /** Appended before, at `index`. */
  | { readonly kind: "duplicate"; readonly index: number }
  | { readonly kind: "refused"; readonly code: "session-expired" | "sequence-gap" | "sequence-too-old" };

const fresh: SequenceStatus = { kind: "fresh" };
const expired: SequenceStatus = { kind: "refused", code: "session-expired" };
const gap: SequenceStatus = { kind: "refused", code: "sequence-gap" };
const tooOld: SequenceStatus = { kind: "refused", code: "sequence-too-old" };

const noSessions: readonly number[] = [];
const ringSlotsMin = 8;

interface Session {
  /** The table that may modify this object. Any other table that shares it must copy it first. */
  owner: object;
  /** The session's last sequence; sequences start at 1. */
  lastSequence: number;
  /**
   * The index of its last entry, initially the opening one. The session with the smallest is evicted first.
   */
  lastIndex: number;
  /** The index of sequence s at s % length; grows up to inFlightMax slots. */
  ring: Float64Array;
}

/** A session as stored in a snapshot. */
export interface SessionRecord {
  readonly id: number;
  readonly lastSequence: number;
  readonly lastIndex: number;
  /** The indexes of the latest sequences, oldest first. */
  readonly indexes: readonly number[];
}

/**
 * A snapshot in progress. It iterates from the front of the table, while sessions move to the back when they
 * are used.
 */
interface SnapshotCursor {
  readonly sessions: Iterator<[number, Session]>;
  /** The table's last index when the snapshot began. */
  readonly lastIndex: number;
  /** Sessions last used at or before this index have been emitted. */
  emittedUpTo: number;
  /** The old state of sessions that were used or evicted before the snapshot reached them. */
  readonly preserved: [number, Session][];
}

/**
 * A commit log's sessions as of one index, with the indexes of each session's last `inFlightMax` sequences.
 * It depends only on the entries up to that index: eviction follows the log, never a clock.
 * Source: dissertation §6.3, "the session tracks the latest serial number processed for the client, along
 * with the associated response"; several in flight, as that section allows.
 */
export class SessionTable {
  /** Excludes the session limit, which each session-opening entry carries. */
  private readonly limits: Pick<SessionLimits, "inFlightMax">;
  /** In the order of lastIndex: a session moves to the end when it is used. */
  private sessions: Map<number, Session>;
  private owner: object = {};
  /** The session at the end of the map; 0 for none. */
  private newest = 0;
  /** The highest index that was opened or recorded. */
  private lastIndex = -1;
  private cursor: SnapshotCursor | undefined;

  constructor(limits: Pick<SessionLimits, "inFlightMax">) {
    this.limits = limits;
    this.sessions = new Map();
  }

  get size(): number {
    return this.sessions.size;
  }

  has(session: number): boolean {
    return this.sessions.has(session);
  }

  /** The last sequence that a session appended, 0 before its first; undefined when there is no such session. */
  lastSequence(session: number): number | undefined {
    return this.sessions.get(session)?.lastSequence;
  }

  /**
   * Opens a session whose id is `index`, and evicts sessions until at most `sessionsMax` remain.
   * @returns the evicted sessions, least recently used first. There are several if the limit was lowered.
   */
  open(index: number, sessionsMax: number): readonly number[] {
    // Records use 0 for "no session". Every leader starts its term with a no-op, so index 0 never opens a session.
    assert(index >= 1, "a session's id is at least 1");
    assert(index > this.lastIndex, "sessions are opened and used in log order");
    assert(sessionsMax >= 1, "the session limit is at least 1");
    this.lastIndex = index;
    const session = { owner: this.owner, lastSequence: 0, lastIndex: index, ring: new Float64Array(0) };
    this.sessions.set(index, session);
    this.newest = index;
    if (this.sessions.size <= sessionsMax) return noSessions;
    const evicted: number[] = [];
    for (const [id, oldest] of this.sessions) {
      this.preserve(id, oldest);
      this.sessions.delete(id);
      evicted.push(id);
      if (this.sessions.size <= sessionsMax) break;
    }
    return evicted;
  }

  /** Classifies a session's `sequence` (from 1). Changes nothing. */
  admit(session: number, sequence: number): SequenceStatus {
    const found = this.sessions.get(session);
    if (found === undefined) return expired;
    if (sequence > found.lastSequence) return sequence === found.lastSequence + 1 ? fresh : gap;
    if (sequence <= found.lastSequence - this.limits.inFlightMax || sequence < 1) return tooOld;
    // An empty slot: the index was dropped under an earlier, smaller limit. No session entry has index 0.
    const index = found.ring[sequence % found.ring.length] as number;
    return index === 0 ? tooOld : { kind: "duplicate", index };
  }

  /**
   * Records the entry at `index` as sequence `sequence` of a session.
   * @returns false, with nothing changed, when it is not the session's next: only `fresh` ones are recorded.
   */
  record(session: number, sequence: number, index: number): boolean {
    const found = this.sessions.get(session);
    if (found === undefined || sequence !== found.lastSequence + 1) return false;
    assert(index > this.lastIndex, "sessions are opened and used in log order");
    this.lastIndex = index;
    this.preserve(session, found);
    const writable = found.owner === this.owner ? found : this.copyOf(found);
    if (this.newest !== session) {
      this.sessions.delete(session);
      this.sessions.set(session, writable);
      this.newest = session;
    } else if (writable !== found) this.sessions.set(session, writable);
    writable.ring = ringFor(writable, sequence, this.limits.inFlightMax);
    writable.ring[sequence % writable.ring.length] = index;
    writable.lastSequence = sequence;
    writable.lastIndex = index;
    return true;
  }

  /** A copy-on-write clone: sessions are shared until either table modifies one. */
  clone(): SessionTable {
    const copy = new SessionTable(this.limits);
    copy.sessions = new Map(this.sessions);
    copy.newest = this.newest;
    copy.lastIndex = this.lastIndex;
    // Neither table owns the shared sessions now.
    this.owner = {};
    return copy;
  }

  private copyOf(session: Session): Session {
    return { ...session, owner: this.owner, ring: session.ring.slice() };
  }

  /** Session ids, least recently used first. */
  ids(): Iterable<number> {
    return this.sessions.keys();
  }

  /**
   * A point-in-time view of all sessions, in no particular order, while the table keeps changing. Only
   * sessions that change before they are emitted are copied. One at a time: a second call ends the first.
   */
  snapshot(): Iterator<SessionRecord, undefined> {
    const cursor: SnapshotCursor = {
      sessions: this.sessions.entries(),
      lastIndex: this.lastIndex,
      emittedUpTo: -1,
      preserved: [],
    };
    this.cursor = cursor;
    // From now on, a session is copied before it is modified.
    this.owner = {};
    const end = (): IteratorResult<SessionRecord, undefined> => {
      if (this.cursor === cursor) this.cursor = undefined;
      return { done: true, value: undefined };
    };
    return {
      next: () => {
        const next = this.cursor === cursor ? nextOf(cursor) : undefined;
        return next === undefined ? end() : { done: false, value: this.recordOf(...next) };
      },
      return: end,
    };
  }

  private preserve(id: number, session: Session): void {
    const { cursor } = this;
    if (cursor === undefined) return;
    const { lastIndex } = session;
    if (lastIndex > cursor.emittedUpTo && lastIndex <= cursor.lastIndex) cursor.preserved.push([id, session]);
  }

  private recordOf(id: number, { lastSequence, lastIndex, ring }: Session): SessionRecord {
    const indexes: number[] = [];
    const first = Math.max(1, lastSequence - this.limits.inFlightMax + 1);
    for (let s = first; s <= lastSequence; s++) {
      const index = ring[s % ring.length] as number;
      if (index !== 0) indexes.push(index);
    }
    return { id, lastSequence, lastIndex, indexes };
  }

  /**
   * Builds a table from a snapshot's sessions.
   * @throws LogError `damaged` if no log could have produced them.
   */
  static from(limits: Pick<SessionLimits, "inFlightMax">, records: readonly SessionRecord[]): SessionTable {
    const table = new SessionTable(limits);
    // Not this node's limit: the log that made the table may have had a larger one.
    if (records.length > sessionsCeiling) throw new LogError("damaged", "too many sessions");
    for (const record of [...records].sort((a, b) => a.lastIndex - b.lastIndex)) table.add(record);
    return table;
  }

  private add({ id, lastSequence, lastIndex, indexes }: SessionRecord): void {
    const { inFlightMax } = this.limits;
    const slots = ringSlots(lastSequence, inFlightMax);
    const ring = new Float64Array(lastSequence === 0 ? 0 : slots);
    let before = id;
    for (const [i, index] of indexes.entries()) {
      if (index <= before) throw new LogError("damaged", `session ${id} has its indexes out of order`);
      before = index;
      const sequence = lastSequence - indexes.length + 1 + i;
      if (sequence > lastSequence - inFlightMax) ring[sequence % slots] = index;
    }
    const isConsistent = indexes.length <= lastSequence && (lastSequence === 0 || indexes.length > 0);
    if (
      id < 1 ||
      !isConsistent ||
      before !== lastIndex ||
      lastIndex <= this.lastIndex ||
      this.sessions.has(id)
    ) {
      throw new LogError("damaged", `session ${id} does not follow the one before`);
    }
    this.sessions.set(id, { owner: this.owner, lastSequence, lastIndex, ring });
    this.newest = id;
    this.lastIndex = lastIndex;
  }
}

function nextOf(cursor: SnapshotCursor): [number, Session] | undefined {
  const preserved = cursor.preserved.pop();
  if (preserved !== undefined || cursor.emittedUpTo === cursor.lastIndex) return preserved;
  const next = cursor.sessions.next();
  // All sessions after the first one used since the snapshot began were also used since then.
  if (next.done === true || next.value[1].lastIndex > cursor.lastIndex) {
    cursor.emittedUpTo = cursor.lastIndex;
    return undefined;
  }
  cursor.emittedUpTo = next.value[1].lastIndex;
  return next.value;
}

/** Slots of the ring of a session that reached `sequence`: doubling, so that a session of few appends stays small. */
function ringSlots(sequence: number, inFlightMax: number): number {
  let slots = Math.min(ringSlotsMin, inFlightMax);
  while (slots < sequence && slots < inFlightMax) slots = Math.min(slots * 2, inFlightMax);
  return slots;
}

function ringFor(session: Session, sequence: number, inFlightMax: number): Float64Array {
  const old = session.ring;
  if (old.length === inFlightMax || sequence <= old.length) return old;
  const ring = new Float64Array(ringSlots(sequence, inFlightMax));
  // While the ring still grows it holds every sequence from 1.
  for (let s = 1; s < sequence; s++) ring[s % ring.length] = old[s % old.length] as number;
  return ring;
}
