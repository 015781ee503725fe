import { type GroupId, groupId, type NodeId } from "../../../../core/base/brand.ts";
import { type Task, wait } from "../../../../core/base/task.ts";
import type { Micros } from "../../../../core/base/units.ts";
import type { Clock } from "../../../../core/io/clock.ts";
import type { LogModel } from "./log-model.ts";

export const storeGroup: GroupId = groupId("store");

/** What the parts of the store's workload share. */
export interface StoreRun {
  readonly node: NodeId;
  readonly model: LogModel;
  readonly clock: Clock;
  /** A random integer in [low, high]. */
  between(low: number, high: number): number;
  /** Records a step in the trace. */
  note(action: string, values: Readonly<Record<string, number | string>>): void;
  fail(message: string): void;
}

export function* sleep({ clock }: StoreRun, span: Micros): Task<void> {
  yield* wait<void>((done) => clock.at(clock.monotonic() + span, () => done(undefined, undefined)));
}

/** Random body sizes for this many entries. */
export function bodySizes(run: StoreRun, count: number): number[] {
  const bytesMax = run.between(0, 2) === 0 ? 1_500 : 100;
  return Array.from({ length: count }, () => run.between(0, bytesMax));
}
