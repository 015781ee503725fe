/** The jobs of one cluster of `quorumlog/bullmq`. It applies the rules of the nodes, without their log. */
import { required } from "../../../../core/base/assert.ts";
import { millisecond } from "../../../../core/base/units.ts";
import type { LeaderTime } from "../../../../core/commitlog/application.ts";
import type { Write } from "../../../../core/jobs/client/command-sender.ts";
import type { ReadCall } from "../../../../core/jobs/format/call-shapes.ts";
import { decodeCommand, encodeCall, encodeCommand, stamp } from "../../../../core/jobs/format/command.ts";
import { decodeResults, textAt } from "../../../../core/jobs/format/results.ts";
import { answerCalls } from "../../../../core/jobs/rules/answer-query.ts";
import { applyCommand } from "../../../../core/jobs/rules/apply-command.ts";
import type { Text } from "../../../../core/jobs/state/payloads.ts";
import { StoreReader, snapshotOf } from "../../../../core/jobs/state/snapshot.ts";
import { Store } from "../../../../core/jobs/state/store.ts";
import type { Time } from "../task.ts";
import { wallMs } from "../times.ts";

export interface Response {
  readonly result: unknown;
  readonly texts: readonly string[];
}

/** A row of a snapshot. See src/core/jobs/state/snapshot.ts. */
export type SnapshotRow = readonly [kind: string, ...fields: unknown[]];

/** The part of the state that is restored, with the queue to which each row belongs. */
export type Records = readonly { readonly queue: string; readonly row: SnapshotRow }[];

const term = 1;

export class JobsCluster {
  store: Store = new Store();
  /** Called after each change. */
  readonly waits: Set<() => void> = new Set();
  /** Set by each command. */
  hasChanged = false;
  private readonly time: Time;
  /** The commands that have long texts. Restored jobs still refer to them. */
  private readonly entries: Uint8Array[] = [];

  constructor(time: Time) {
    this.time = time;
  }

  write({ name, queue, argument, texts }: Write, callerMs: number): Response {
    const { store, entries } = this;
    const call = encodeCall(name, queue, argument, texts);
    const body = encodeCommand("other", callerMs, [call]);
    stamp(body, this.now);
    const command = required(decodeCommand(body), "an encoded command can be decoded");
    const index = call.texts === undefined ? entries.length : entries.push(body) - 1;
    store.advanceTime(term, command);
    const outcome = applyCommand(store, command, { index, bytes: body.length });
    store.opened.clear();
    this.hasChanged = true;
    this.wake();
    return this.responseOf(outcome);
  }

  /** @returns undefined if the call waits, and has found nothing yet. */
  read(call: ReadCall): Response | undefined {
    const answer = answerCalls(this.store, [call], this.now.wallMs);
    return answer instanceof Uint8Array ? this.responseOf(answer) : undefined;
  }

  textOf(text: Text): string {
    return typeof text === "string" ? text : this.textIn(text.slice);
  }

  /** Events and the list of workers are omitted. With the row `clocks`, locks and limits keep their remaining time. */
  get records(): Records {
    const { leaseMs, elapsedMs } = this.store.facts;
    let queue = "";
    const records = this.rows.slice(1).flatMap((row) => {
      if (row[0] === "queue") queue = `${row[1]}`;
      return row[0] === "e" || row[0] === "client" ? [] : { queue, row };
    });
    return [{ queue: "", row: ["clocks", { leaseMs, elapsedMs }] }, ...records];
  }

  restore(records: Records): void {
    const [[format] = [], ...present] = this.rows;
    const clocks = records.find(({ row }) => row[0] === "clocks")?.row[1] as object | undefined;
    const isHead = (row: SnapshotRow): number => Number(row[0] === "queue");
    const rows = records
      .filter(({ row }) => row[0] !== "clocks")
      .sort((a, b) => Number(a.queue > b.queue) - Number(a.queue < b.queue) || isHead(b.row) - isHead(a.row))
      .map(({ row }) => row);
    // The sequence and the time of events never go back, so the positions of listeners stay valid.
    const facts = { ...this.store.facts, ...this.now, term, ...clocks };
    const reader = new StoreReader();
    reader.add(
      Buffer.from(
        JSON.stringify([[format, facts], ...present.filter(([kind]) => kind === "client"), ...rows]),
      ),
    );
    this.store = reader.finish();
    this.wake();
  }

  private get rows(): SnapshotRow[] {
    return [...snapshotOf(this.store)].flatMap((chunk) => JSON.parse(Buffer.from(chunk).toString()));
  }

  private get now(): LeaderTime {
    const { now } = this.time;
    return { wallMs: Math.floor(wallMs(now)), monotonicMs: Math.floor(now / millisecond) };
  }

  private wake(): void {
    for (const check of this.waits) this.time.after(0, check);
  }

  private responseOf(encoded: Uint8Array): Response {
    const { results, slices } = decodeResults(encoded);
    return { result: results[0], texts: slices.map((slice) => this.textIn(slice)) };
  }

  private textIn({ index, offset, length }: { index: number; offset: number; length: number }): string {
    return textAt(required(this.entries[index], "no entry is deleted"), offset, length);
  }
}
