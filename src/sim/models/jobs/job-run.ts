import type { Micros } from "../../../core/base/units.ts";
import { type Texts, textOf } from "../../../core/jobs/client/reply.ts";
import type { WireText } from "../../../core/jobs/format/calls.ts";
import type { ServiceWorld } from "../../engine/service.ts";
import { JobModel } from "./job-model.ts";

/** `limited` has a concurrency and a rate limit. */
export const jobQueues = ["plain", "limited"] as const;
export const schedulerId = "tick";
/** A job with this delay outlives the run, and so must its data. */
export const longDelayMs: number = 365 * 24 * 3_600_000;

/** The sizes and times of a workload. */
export interface JobPlan {
  readonly producers: number;
  /** For each queue. */
  readonly workers: number;
  readonly lockMs: number;
  /** The pause between two turns of a producer. */
  readonly turnDelay: Micros;
  /** The most adds of one turn. */
  readonly burstMax: number;
  readonly dataCharsMax: number;
  /** Whether the nodes fail. If so, responses are dropped too, and workers crash. */
  readonly hasFaults: boolean;
}

/** A text that depends on the job, and on each of its own positions. */
function textFor(label: string, chars: number): string {
  let text = "";
  while (text.length < chars) text += `${label}é${text.length}`.padEnd(chars >> 4, ".");
  return text.slice(0, chars);
}

/** A name ends with the size of its job's data. */
export const dataOf = (name: string): string =>
  textFor(name, Number(name.slice(name.lastIndexOf("/") + 1)) || 1_000);
export const resultOf = (id: string): string => textFor(`result of ${id}`, id.endsWith("1") ? 700 : 20);

/** What the clients of one run share. */
export class JobRun {
  readonly world: ServiceWorld;
  readonly plan: JobPlan;
  readonly model: JobModel;
  /** The names of the jobs whose adds have failed with an error that means that they were not stored. */
  readonly notAdded: Set<string> = new Set();
  acked = 0;
  /** Producers stop when the faults end, and the other clients after the audit. */
  stage: "producing" | "draining" | "audited" = "producing";

  constructor(world: ServiceWorld, plan: JobPlan) {
    this.world = world;
    this.plan = plan;
    this.model = new JobModel(world);
  }

  checkText(what: string, texts: Texts, given: WireText | undefined, expected: string): void {
    const text = given === undefined ? undefined : textOf(texts, given);
    if (text === expected) return;
    const found =
      text === undefined
        ? "is missing"
        : `has ${text.length} characters that begin with "${text.slice(0, 40)}"`;
    this.fail("job-payloads", `${what} ${found}`);
  }

  fail(checker: string, message: string): void {
    this.world.fail({ checker, kind: "safety", message, explanation: "" });
  }
}
