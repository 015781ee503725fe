import { type Task, wait } from "../base/task.ts";
import type { Micros } from "../base/units.ts";
import type { Clock } from "./clock.ts";

/** Continues a task after a time, once the event loop has handled I/O. */
export const pause = (clock: Clock, time: Micros): Task<void> =>
  wait<void>((done) => void clock.at(clock.monotonic() + time, () => done(undefined, undefined)));
