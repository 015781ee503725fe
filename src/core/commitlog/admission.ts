import { assert } from "../base/assert.ts";
import {
  bodyOf,
  type Entry,
  type EntryContent,
  recordHeaderBytes,
  recordOverheadBytes,
} from "../base/entry.ts";
import { LogError } from "../base/errors.ts";
import type { Micros } from "../base/units.ts";
import { applyAppend, applyOpening } from "./commit-log.ts";
import type { CommitLogLimits } from "./limits.ts";
import { openingBody } from "./session-entry.ts";
import { SessionKey } from "./session-key.ts";
import type { SessionTable } from "./session-table.ts";

/** A client's append. Outside a session, session and firstSequence are both 0. */
export interface AppendBatch {
  /** As the client knows it: see `SessionKey`. */
  readonly session: number;
  /** The sequence of the first body; the others follow it. */
  readonly firstSequence: number;
  readonly bodies: readonly Uint8Array[];
}

/** The client behind an append. An append without one, such as the leader's own, does not wait. */
export interface AppendOrigin {
  /** Appends of one source keep their order, and sources take turns. */
  readonly source: unknown;
  /** For how long the client waits; Infinity if the append must not be refused for its delay. */
  readonly timeout: Micros;
  /** Whether the caller bounds such appends itself, by pausing their source. They wait even if the queue is full. */
  readonly isPaced?: boolean;
  /** Whether the client has left, so that an append that has waited is pointless. */
  isGone?(): boolean;
  /** Called when an append has waited and is about to enter the log. It may update times in the bodies, in place. */
  refresh?(bodies: readonly Uint8Array[]): void;
}

/**
 * - `admitted`: `known` has the indexes of leading bodies that are already in the log. They may be
 *   uncommitted, so respond only once all are committed. `contents` is the rest, to be proposed together. At
 *   most one of the two is empty.
 * - `refused`: the whole append is rejected, and nothing is proposed.
 */
export type Admitted =
  | {
      readonly kind: "admitted";
      readonly known: readonly number[];
      readonly contents: readonly EntryContent[];
    }
  | { readonly kind: "refused"; readonly error: LogError };

export interface SessionSecrets {
  /** The applied key, if the group has one. */
  readonly key: SessionKey | undefined;
  /** Random bytes for a key at this index. */
  newSecret(index: number): Uint8Array;
}

/** See `Application.stampCommand`. */
export type Stamp = (body: Uint8Array) => Uint8Array;

const noDuplicates: readonly number[] = [];
const noContents: readonly EntryContent[] = [];

/**
 * The leader's admission check, which makes appends idempotent. It checks each append against the sessions as
 * of the LAST entry in the log, committed or not, so that a duplicate or an append of an evicted session
 * never enters the log.
 *
 * It is created once the leader has applied its no-op, when the applied table reflects the whole log, and
 * discarded when the leader steps down. An append is recorded only after Raft has accepted it (`appended`),
 * so a rejected proposal leaves no trace. Each append must be proposed before the next is admitted.
 */
export class Admission {
  private readonly limits: CommitLogLimits;
  private readonly table: SessionTable;
  private last: number;
  private readonly secrets: SessionSecrets | undefined;
  private readonly stamp: Stamp | undefined;
  private key: SessionKey | undefined;

  /** @param applied the state machine's sessions as of `lastIndex`, the last entry of the log: the leader's no-op. */
  constructor(
    applied: SessionTable,
    lastIndex: number,
    limits: CommitLogLimits,
    secrets?: SessionSecrets,
    stamp?: Stamp,
  ) {
    this.stamp = stamp;
    this.secrets = secrets;
    this.key = secrets?.key;
    this.table = applied.clone();
    this.last = lastIndex;
    this.limits = limits;
  }

  /** The last index that this check has seen. */
  get lastIndex(): number {
    return this.last;
  }

  /** The id of the open session that a client means; undefined if there is none. */
  sessionOf(token: number): number | undefined {
    const session = this.key === undefined ? token : this.key.sessionOf(token);
    return session !== undefined && this.table.has(session) ? session : undefined;
  }

  admit(batch: AppendBatch): Admitted {
    const admitted = this.check(batch);
    const { stamp } = this;
    if (stamp === undefined || admitted.kind === "refused" || admitted.contents.length === 0) return admitted;
    let contents: EntryContent[];
    try {
      contents = admitted.contents.map((content) => ({ ...content, body: stamp(content.body) }));
    } catch (cause) {
      const text = `the program failed to stamp a command, which was not appended: ${String(cause)}`;
      return { kind: "refused", error: new LogError("program-failed", text, { cause }) };
    }
    const tooLarge = this.checkSizes({ ...batch, bodies: contents.map(({ body }) => body) });
    return tooLarge === undefined ? { ...admitted, contents } : { kind: "refused", error: tooLarge };
  }

  private check(batch: AppendBatch): Admitted {
    const tooLarge = this.checkSizes(batch);
    if (tooLarge !== undefined) return { kind: "refused", error: tooLarge };
    const { firstSequence, bodies } = batch;
    if (batch.session === 0)
      return { kind: "admitted", known: noDuplicates, contents: contentsOf(batch, 0, 0) };
    const session = this.sessionOf(batch.session);
    if (session === undefined) return { kind: "refused", error: refusal("session-expired", batch) };
    const first = this.table.admit(session, firstSequence);
    if (first.kind === "fresh")
      return { kind: "admitted", known: noDuplicates, contents: contentsOf(batch, session, 0) };
    if (first.kind === "refused") return { kind: "refused", error: refusal(first.code, batch) };
    const known = [first.index];
    for (let i = 1; i < bodies.length; i++) {
      const status = this.table.admit(session, firstSequence + i);
      if (status.kind !== "duplicate") {
        assert(status.kind === "fresh", "the sequence after a session's last one is new");
        return { kind: "admitted", known, contents: contentsOf(batch, session, i) };
      }
      known.push(status.index);
    }
    return { kind: "admitted", known, contents: noContents };
  }

  /**
   * The entry that opens a session. Its index becomes the session id, and its body carries this leader's
   * session limit or, once, the group's session key.
   */
  sessionContent(): EntryContent {
    const index = this.last + 1;
    const secret = this.key === undefined ? this.secrets?.newSecret(index) : undefined;
    const body =
      secret === undefined ? openingBody(this.limits.sessionsMax) : SessionKey.encode(index, secret);
    return { kind: "session", body, session: 0, sequence: 0 };
  }

  /** Records what Raft appended. Every entry after the leader's no-op must be passed here, in order. */
  appended(entries: readonly Entry[]): void {
    for (const entry of entries) {
      assert(
        entry.index === this.last + 1,
        "the admission check sees every entry of the leader's log in order",
      );
      this.last = entry.index;
      if (entry.kind === "session") {
        applyOpening(this.table, entry, this.limits.sessionsMax);
        this.key ??= SessionKey.decode(bodyOf(entry));
      } else if (entry.kind === "data") applyAppend(this.table, entry);
    }
  }

  private checkSizes({ session, bodies }: AppendBatch): LogError | undefined {
    const { appendEntriesMax, appendBytesMax, appendRecordBytesMax, entryBodyBytesMax } = this.limits;
    if (bodies.length === 0) return new LogError("malformed-frame", "an append without an entry");
    if (bodies.length > appendEntriesMax) {
      return new LogError(
        "batch-too-large",
        `${bodies.length} entries exceed the limit of ${appendEntriesMax}`,
      );
    }
    let bytes = 0;
    for (const body of bodies) {
      if (body.length > entryBodyBytesMax) {
        return new LogError(
          "entry-too-large",
          `an entry of ${body.length} bytes exceeds the limit of ${entryBodyBytesMax}`,
        );
      }
      bytes += body.length;
    }
    if (bytes > appendBytesMax)
      return new LogError("batch-too-large", `${bytes} bytes exceed the limit of ${appendBytesMax}`);
    // Raft would reject it as `pending-full`, and the client would retry until its timeout.
    const recordBytes = bytes + bodies.length * (session === 0 ? recordHeaderBytes : recordOverheadBytes);
    if (recordBytes > appendRecordBytesMax) {
      return new LogError(
        bodies.length === 1 ? "entry-too-large" : "batch-too-large",
        `${recordBytes} bytes of records exceed the leader's uncommittedBytesMax of ${appendRecordBytesMax}`,
      );
    }
    return undefined;
  }
}

function contentsOf({ firstSequence, bodies }: AppendBatch, session: number, from: number): EntryContent[] {
  const contents: EntryContent[] = [];
  for (let i = from; i < bodies.length; i++) {
    const sequence = session === 0 ? 0 : firstSequence + i;
    contents.push({ kind: "data", body: bodies[i] as Uint8Array, session, sequence });
  }
  return contents;
}

function refusal(
  code: "session-expired" | "sequence-gap" | "sequence-too-old",
  batch: AppendBatch,
): LogError {
  return new LogError(code, `sequence ${batch.firstSequence} of session ${batch.session}`);
}
