import { kibibyte } from "../base/units.ts";
import type {
  Application,
  Command,
  EntrySlice,
  LeaderTime,
  ProgramLog,
  QueryContext,
  Restorer,
  RetentionOutlook,
} from "../commitlog/application.ts";
import { encodeOutcome, Refusal } from "../program/json-outcome.ts";
import { Carrier } from "./carrier.ts";
import { isReadCall } from "./format/call-shapes.ts";
import { type JobState, jobStates } from "./format/calls.ts";
import { decodeCommand, kindOf, replacementOf, stamp } from "./format/command.ts";
import { callsMax, jobsProgram } from "./format/limits.ts";
import { isResults, slicesOf } from "./format/results.ts";
import { answerCalls, eventsKey, workKey } from "./rules/answer-query.ts";
import { applyCommand } from "./rules/apply-command.ts";
import { StoreReader, snapshotOf } from "./state/snapshot.ts";
import { Store } from "./state/store.ts";

/** What a node reports about its jobs. */
export interface JobsSummary {
  /** The jobs of all queues. */
  readonly jobs: { readonly [state in JobState]: number };
  readonly queues: number;
  /** Jobs, their log lines and dependencies, schedulers, deduplication ids and queues. */
  readonly records: number;
  readonly recordsMax: number;
  /** The data and results that stay in the log. */
  readonly payloadBytes: number;
  /** Whether this node, as the leader, refuses adds to keep disk space for the workers. */
  readonly isDiskShort: boolean;
}

/** About what a record takes in a snapshot. */
const recordBytes = 160;

/** The program that serves BullMQ, which `quorumlog serve log --program jobs` runs. See docs/develop/bullmq.md. */
export class JobStore implements Application {
  readonly programName: string = jobsProgram;
  readonly turnBytesMax: number = 256 * kibibyte;
  private store = new Store();
  private log: ProgramLog | undefined;
  private carrier: Carrier | undefined;

  attachLog(log: ProgramLog): void {
    this.log = log;
    this.carrier = new Carrier(log, () => this.store.payloads);
  }

  get stateBytes(): number {
    return recordBytes * (this.store.records + this.store.eventCount);
  }

  /**
   * Workers need space for their commands until the backlog's oldest entries can be deleted: for the log's growth between
   * two snapshots, for the snapshots, and for the segments that are in use.
   */
  private get isDiskShort(): boolean {
    const { log } = this;
    return log !== undefined && log.freeBytes() < 3 * log.segmentBytes + 6 * this.stateBytes;
  }

  stampCommand(body: Uint8Array, time: LeaderTime): Uint8Array {
    const kind = kindOf(body);
    if (kind === undefined) return body;
    stamp(body, time);
    if (kind !== "adds") return body;
    // The data of jobs that would be denied must not use up the disk.
    if (this.isDiskShort) return replacementOf(body, "disk-full");
    return this.store.records >= this.store.facts.recordsMax ? replacementOf(body, "records-full") : body;
  }

  apply({ index, term, body }: Command): Uint8Array {
    const { store, log } = this;
    const command = decodeCommand(body);
    if (command === undefined)
      return encodeOutcome({ refused: "not a command of jobs: use quorumlog/bullmq" });
    store.advanceTime(term, command);
    const outcome = applyCommand(store, command, { index, bytes: body.length });
    for (const { name, availableCount } of store.opened) {
      // Without an available job, one worker may still have to learn when the next is due.
      log?.wake(workKey(name), Math.max(1, availableCount));
      log?.wake(eventsKey(name));
    }
    store.opened.clear();
    return outcome;
  }

  isRefusalOutcome(outcome: Uint8Array): boolean {
    return !isResults(outcome);
  }

  answerQuery(input: unknown, { wallMs }: QueryContext): unknown {
    if (!Array.isArray(input) || input.length > callsMax || !input.every(isReadCall))
      throw new Refusal("not a query of jobs: use quorumlog/bullmq");
    return answerCalls(this.store, input, wallMs);
  }

  slicesOf(result: Uint8Array): readonly EntrySlice[] {
    return slicesOf(result);
  }

  neededFrom(starts: readonly number[], outlook: RetentionOutlook): number {
    return this.carrier?.neededFrom(starts, outlook) ?? 0;
  }

  /** The totals of this node's state. */
  summary(): JobsSummary {
    const { queues, records, facts, payloads } = this.store;
    const countOf = (state: JobState): number =>
      queues.values().reduce((sum, { lists }) => sum + lists[state].size, 0);
    return {
      jobs: Object.fromEntries(jobStates.map((state) => [state, countOf(state)])) as JobsSummary["jobs"],
      queues: queues.size,
      records,
      recordsMax: facts.recordsMax,
      payloadBytes: payloads.bytes,
      isDiskShort: this.isDiskShort,
    };
  }

  snapshot(): Iterator<Uint8Array> {
    return snapshotOf(this.store);
  }

  restore(chunks: Iterable<Uint8Array>): void {
    const restorer = this.restorer();
    for (const chunk of chunks) restorer.add(chunk);
    restorer.install();
  }

  restorer(): Restorer {
    const reader = new StoreReader();
    return {
      add: (chunk) => reader.add(chunk),
      install: () => {
        this.store = reader.finish();
      },
    };
  }
}
