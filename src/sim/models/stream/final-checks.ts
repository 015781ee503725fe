import type { Task } from "../../../core/base/task.ts";
import { type Micros, millisecond, second } from "../../../core/base/units.ts";
import { StreamFault } from "../../../core/stream/fault.ts";
import { DirectWriters } from "./direct-writers.ts";
import { segmentNodeName } from "./stream-formats.ts";
import { type StreamModel, startOf } from "./stream-model.ts";
import { attempt, type StreamProcess, type Target } from "./stream-process.ts";
import { CheckedReader } from "./stream-readers.ts";
import { plans } from "./stream-settings.ts";
import { StreamWriterClient } from "./stream-writers.ts";

const retryAfter: Micros = 100 * millisecond;
/** For a round of retention on slow links. Another attempt would start a segment, and so make another one due. */
const retentionTimeout: Micros = 3 * second;
const readTimeout: Micros = 8 * second;

/** After the faults end, every stream must accept records, apply its retention, and be readable in full. */
export class FinalChecks {
  private readonly process: StreamProcess;
  private readonly writer: StreamWriterClient;
  private readonly direct: DirectWriters;
  private readonly steps = new Map<string, string>();

  /** @param adminActivity what the administrator is still doing. */
  constructor(process: StreamProcess, adminActivity: () => string | undefined) {
    this.process = process;
    this.writer = new StreamWriterClient(process, process.name);
    this.direct = new DirectWriters(process);
    process.spawn(this.checkAll(adminActivity));
  }

  get waitingFor(): string | undefined {
    return this.steps.values().next().value;
  }

  private *checkAll(adminActivity: () => string | undefined): Task<void> {
    const { process } = this;
    for (let activity = adminActivity(); activity !== undefined; activity = adminActivity()) {
      this.steps.set("", activity);
      yield* process.sleep(retryAfter);
    }
    for (const plan of plans) {
      const model = process.run.models.streams.get(plan.name);
      if (model?.isDeleted === false) process.spawn(this.check({ plan, model }));
    }
    this.steps.delete("");
  }

  private *check(target: Target): Task<void> {
    const { process, writer, direct } = this;
    const { model, plan } = target;
    if (plan.weight > 0) yield* this.until(model, "no proxy accepts a record", () => writer.writeOne(target));
    yield* this.until(model, "expired segments are not deleted", () => this.applyRetention(target));
    // No later write recovers what this writer leaves unconfirmed.
    if (plan.weight === 0)
      yield* this.until(model, "no record is accepted", () => direct.write(target, "die"));
    const read = (): Task<boolean> =>
      new CheckedReader(process, model, { dlsn: startOf(1) }, false).readFor(readTimeout);
    if (!model.isEnded) yield* this.until(model, "a read without follow does not end", read);
    else yield* read();
    this.steps.delete(model.name);
  }

  private *until(model: StreamModel, problem: string, step: () => Task<boolean>): Task<void> {
    this.steps.set(model.name, `${problem} in stream ${model.name}`);
    while (!(yield* step()) && !model.isEnded) yield* this.process.sleep(retryAfter);
  }

  /** Starts a segment. @returns whether that has deleted the segments that were truncated or expired before. */
  private *applyRetention(target: Target): Task<boolean> {
    const { model } = target;
    const { clock, run } = this.process;
    const { span = Number.POSITIVE_INFINITY, truncatedOnly } = run.settings.config.retention;
    const ageOf = yield* attempt(model.name, this.process.store.provenAges());
    if (ageOf instanceof StreamFault) return false;
    const completed = model.segments.slice(0, model.lastCompleted).map(({ node }) => node);
    const isWritten = yield* this.direct.write(target, "close");
    const due: bigint[] = [];
    for (const node of completed.slice(0, -1)) {
      const znode = run.models.znodeAt(model.name, `ledgers/${segmentNodeName("logrecs", node.sequence)}`);
      // A proxy may replace the ages with those that it has read a round earlier.
      const isExpired = !truncatedOnly && znode !== undefined && ageOf(BigInt(znode.czxid)) > span + second;
      if (node.truncation !== 2 && !isExpired && !run.models.fillsSizeLimit(completed.slice(node.sequence)))
        break;
      due.push(node.ledgerId);
    }
    const isDeleted = (): boolean => !due.some((ledgerId) => run.models.ledgers.has(ledgerId));
    const deadline = clock.monotonic() + retentionTimeout;
    do yield* this.process.sleep(3 * retryAfter);
    while (isWritten && !isDeleted() && clock.monotonic() < deadline);
    return isWritten && isDeleted();
  }
}
