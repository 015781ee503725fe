import { setTimeout as pause } from "node:timers/promises";
import { round } from "#harness/figures";
import type { Server } from "#harness/servers/server";
import type { Progress } from "../support/progress.ts";

const waitSecondsMax = 1_800;

/** Polls until a condition holds. A probe that fails counts as false. @returns the seconds that it took. */
export async function secondsUntil(
  progress: Progress,
  what: string,
  holds: () => Promise<boolean>,
  secondsMax: number = waitSecondsMax,
): Promise<number> {
  const startedAt = performance.now();
  const elapsed = (): number => (performance.now() - startedAt) / 1_000;
  progress.begin(what, secondsMax);
  while (!(await holds().catch(() => false))) {
    if (elapsed() > secondsMax) throw new Error(`${what} took more than ${secondsMax} s`);
    progress.step(Math.floor(elapsed()));
    await progress.yieldToEventLoop();
    await pause(250);
  }
  return round(elapsed());
}

export function lackingLedgers(bookie: Server): Promise<number> {
  return bookie.metric("quorumlog_bookie_lacking_ledgers");
}

/** The condition that an operator must wait for between two disk replacements. */
export async function isAllWell(bookies: readonly Server[]): Promise<boolean> {
  for (const bookie of bookies)
    if (!(await bookie.isReady()) || (await lackingLedgers(bookie)) !== 0) return false;
  return true;
}
