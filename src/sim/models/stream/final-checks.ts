import type { Task } from "../../../core/base/task.ts";
import { type Micros, millisecond, second } from "../../../core/base/units.ts";
import { driftMax } from "../../engine/wrong-clocks.ts";
import { DirectWriters } from "./direct-writers.ts";
import type { StreamModel } from "./stream-model.ts";
import type { StreamProcess, Target } from "./stream-process.ts";
import { CheckedReader } from "./stream-readers.ts";
import { plans } from "./stream-settings.ts";
import { StreamWriterClient } from "./stream-writers.ts";

const retryAfter: Micros = 100 * millisecond;
/** For a round of retention on slow links. Another attempt would start a segment, and so make another one due. */
const retentionTimeout: Micros = 3 * second;
/** For a proxy to mark a segment, to publish its age, and for another to read that. */
const proofDelay: Micros = 2 * second;
const readTimeout: Micros = 8 * second;

/** After the faults end, every stream must accept records, apply its retention, and be readable in full. */
export class FinalChecks {
  private readonly process: StreamProcess;
  private readonly writer: StreamWriterClient;
  private readonly direct: DirectWriters;
  private readonly startedAt: Micros;
  /** The last completed segment of each stream at that time. */
  private readonly completedAtStart: ReadonlyMap<StreamModel, number>;
  private readonly steps = new Map<string, string>();

  /** @param adminActivity what the administrator is still doing. */
  constructor(process: StreamProcess, adminActivity: () => string | undefined) {
    this.process = process;
    this.startedAt = process.clock.monotonic();
    const models = [...process.run.models.streams.values()];
    this.completedAtStart = new Map(models.map((model) => [model, model.lastCompleted]));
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
    const read = (): Task<boolean> => new CheckedReader(process, model, "start", false).readFor(readTimeout);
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
    // The proxies have run since these segments were complete, so they have observed their age.
    const aged =
      truncatedOnly || span === Number.POSITIVE_INFINITY ? 0 : (this.completedAtStart.get(model) ?? 0);
    const agedAt = this.startedAt + Math.ceil(span * driftMax) + proofDelay;
    if (model.segments.slice(0, aged).some(({ node }) => run.models.ledgers.has(node.ledgerId)))
      yield* this.process.sleep(Math.max(0, agedAt - clock.monotonic()));
    const completed = model.segments.slice(0, model.lastCompleted).map(({ node }) => node);
    const isWritten = yield* this.direct.write(target, "close");
    const due: bigint[] = [];
    for (const node of completed.slice(0, -1)) {
      const isExpired = node.sequence <= aged;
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
