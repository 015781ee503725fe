import type { NodeId } from "../../../core/base/brand.ts";
import { sameBytes } from "../../../core/base/bytes.ts";
import { recordOverheadBytes } from "../../../core/base/entry.ts";
import {
  type Command,
  type ProgramLog,
  type Restorer,
  stateSizeFactor,
} from "../../../core/commitlog/application.ts";
import { decodeCommand } from "../../../core/jobs/format/command.ts";
import { decodeResults } from "../../../core/jobs/format/results.ts";
import { JobStore } from "../../../core/jobs/job-store.ts";
import type { Report } from "../../engine/checker.ts";
import { WakeCheck } from "../log/program/wake-check.ts";
import type { JobModel } from "./job-model.ts";

interface Applied {
  readonly by: NodeId;
  readonly outcome: Uint8Array;
  readonly summary: string;
  readonly bytes: number;
}

/** Compares the stores of all nodes after each command, and passes the first outcome of each to the model. */
export class JobReplicas {
  private readonly report: Report;
  private readonly model: JobModel;
  private readonly queues: readonly string[];
  private readonly applied = new Map<number, Applied>();
  /** The store that has applied the latest command first, and its log. */
  private front: { readonly store: JobStore; readonly log: ProgramLog } | undefined;
  private stateBytesMax = 0;

  constructor(report: Report, model: JobModel, queues: readonly string[]) {
    this.report = report;
    this.model = model;
    this.queues = queues;
  }

  create(node: NodeId): JobStore {
    const store: WatchedStore = new WatchedStore(this.report, this.queues, (command, outcome, log) =>
      this.check(node, { store, log }, command, outcome),
    );
    return store;
  }

  private check(
    by: NodeId,
    replica: { store: JobStore; log: ProgramLog },
    command: Command,
    outcome: Uint8Array,
  ): void {
    const { index, body } = command;
    const summary = JSON.stringify({ ...replica.store.summary(), isDiskShort: undefined });
    const first = this.applied.get(index);
    if (first === undefined) {
      this.applied.set(index, { by, outcome, summary, bytes: body.length + recordOverheadBytes });
      this.front = replica;
      this.stateBytesMax = Math.max(this.stateBytesMax, replica.store.stateBytes);
      const decoded = decodeCommand(body);
      if (decoded !== undefined) this.model.applied(command, decoded, decodeResults(outcome).results);
    } else if (summary !== first.summary || !sameBytes(outcome, first.outcome)) {
      const described = (one: Pick<Applied, "by" | "outcome" | "summary">): string =>
        `${one.by} has ${one.summary}, and returned ${JSON.stringify(decodeResults(one.outcome))}`;
      this.report.fail({
        checker: "same-outcomes",
        kind: "safety",
        message: `nodes disagree on the outcome of command ${index}, or on the state after it`,
        explanation: `${described(first)}\n${described({ by, outcome, summary })}`,
      });
    }
  }

  /**
   * At rest, a log has at most twice its live payloads before its last expired snapshot. A segment and the distance
   * between two snapshots follow that one, and as much again is allowed for the delay of the retention checks.
   * @returns by how many bytes the retained log is too large.
   */
  excessBytes(): number {
    if (this.front === undefined) return 0;
    const { store, log } = this.front;
    const stepBytes = Math.max(log.segmentBytes, stateSizeFactor * this.stateBytesMax);
    let retained = 0;
    for (const [index, { bytes }] of this.applied) if (index >= log.firstIndex()) retained += bytes;
    return retained - 2 * (store.summary().payloadBytes + log.segmentBytes + stepBytes);
  }
}

type OnApplied = (command: Command, outcome: Uint8Array, log: ProgramLog) => void;

class WatchedStore extends JobStore {
  private readonly onApplied: OnApplied;
  private readonly wakes: WakeCheck;
  private attached: ProgramLog | undefined;

  constructor(report: Report, queues: readonly string[], onApplied: OnApplied) {
    super();
    this.onApplied = onApplied;
    let asked = 0;
    this.wakes = new WakeCheck(this, () => [["work", queues[asked++ % queues.length], {}]], report);
  }

  override attachLog(log: ProgramLog): void {
    this.attached = log;
    super.attachLog({
      ...log,
      wake: (key, count) => {
        if (count !== 0) this.wakes.woken(key);
        log.wake(key, count);
      },
    });
  }

  override apply(command: Command): Uint8Array {
    const outcome = super.apply(command);
    this.wakes.applied(command.index, () => JSON.stringify(decodeCommand(command.body)?.calls).slice(0, 200));
    this.onApplied(command, outcome, this.attached as ProgramLog);
    return outcome;
  }

  override restorer(): Restorer {
    const restorer = super.restorer();
    return {
      ...restorer,
      install: () => {
        restorer.install();
        this.wakes.restored();
      },
    };
  }
}
