import { runSteps, type Task } from "../base/task.ts";
import { type Micros, millisecond, second } from "../base/units.ts";
import type { Clock } from "./clock.ts";
import { pause } from "./pause.ts";

/** The steps of a planned stop, in order. A server omits those that it does not need. */
export interface Drainable {
  /** Passes leadership or ownership to another server. Clients are still served. */
  handOver?(done: () => void): void;
  /** Whether it is serving clients that cannot know yet where else to go. */
  isNeeded?(): boolean;
  stopAccepting?(): void;
  /** Whether accepted requests are in flight. Long polls do not count. */
  isBusy?(): boolean;
}

const handOverTimeMax: Micros = 5 * second;
const finishTimeMax: Micros = second;
const pollInterval: Micros = 5 * millisecond;

/**
 * Prepares a server to be closed. Every step has a time limit.
 * @param lingerMax for how long from now the server may stay because it is needed.
 */
export function drain(
  clock: Clock,
  server: Drainable,
  lingerMax: Micros,
  done: () => void,
  report: (progress: DrainProgress) => void = () => undefined,
): void {
  runSteps(drainSteps(clock, server, clock.monotonic() + lingerMax, report), done);
}

/** The server stays because clients still need it, or stops although they do. */
export type DrainProgress = "lingering" | "expired";

function* drainSteps(
  clock: Clock,
  server: Drainable,
  lingerUntil: Micros,
  report: (progress: DrainProgress) => void,
): Task<void> {
  let isHandingOver = server.handOver !== undefined;
  server.handOver?.(() => {
    isHandingOver = false;
  });
  yield* waitWhile(clock, handOverTimeMax, () => isHandingOver);
  const isNeeded = (): boolean => server.isNeeded?.() === true;
  if (isNeeded()) {
    report("lingering");
    yield* waitWhile(clock, lingerUntil - clock.monotonic(), isNeeded);
    if (isNeeded()) report("expired");
  }
  server.stopAccepting?.();
  yield* waitWhile(clock, finishTimeMax, () => server.isBusy?.() === true);
}

export function* waitWhile(clock: Clock, timeMax: Micros, condition: () => boolean): Task<void> {
  const deadline = clock.monotonic() + timeMax;
  while (condition() && clock.monotonic() < deadline) yield* pause(clock, pollInterval);
}
