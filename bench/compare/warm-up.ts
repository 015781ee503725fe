import { setTimeout as sleep } from "node:timers/promises";
import { sum } from "#harness/figures";
import { operationsOf } from "./cell.ts";
import type { System, Turn } from "./system.ts";

export interface WarmUp {
  readonly seconds: number;
  /** False if the time limit ended the warm-up. */
  readonly isSteady: boolean;
}

/** The rate is steady once two consecutive periods differ by at most this share. */
const tolerance = 0.05;
const defaultLimits = { periodSeconds: 3, secondsMax: 12 };
/** A JVM's rate rises slowly while it compiles, which short periods would mistake for a steady rate. */
const jvmLimits = { periodSeconds: 5, secondsMax: 30 };

/**
 * Applies load, one second at a time, until the rate is steady.
 * @param secondsMax replaces the system's default limit.
 */
export async function warmUp(
  kind: System["warmUp"],
  driveOneSecond: () => Promise<Turn>,
  secondsMax?: number,
): Promise<WarmUp> {
  const limits = kind === "jvm" ? jvmLimits : defaultLimits;
  const period = limits.periodSeconds;
  const rates: number[] = [];
  while (rates.length < (secondsMax ?? limits.secondsMax)) {
    rates.push(...(await ratesOf(kind, driveOneSecond)));
    if (rates.length < 2 * period) continue;
    const [earlier, latest] = [sum(rates.slice(-2 * period, -period)), sum(rates.slice(-period))];
    if (Math.abs(latest - earlier) < tolerance * earlier) return { seconds: rates.length, isSteady: true };
  }
  return { seconds: rates.length, isSteady: false };
}

/** One rate per second. A turn that cannot stop after one second counts for as many as it took. */
async function ratesOf(kind: System["warmUp"], driveOneSecond: () => Promise<Turn>): Promise<number[]> {
  try {
    const turn = await driveOneSecond();
    return new Array(Math.max(1, Math.round(turn.seconds))).fill(operationsOf(turn) / turn.seconds);
  } catch (error) {
    // A new JVM can be so slow that it refuses requests or loses an election. If that lasts, the turns fail too.
    if (kind !== "jvm") throw error;
    await sleep(1_000);
    return [0];
  }
}
