/** The environment variables with which CI widens every simulation. */
import { randomInt } from "node:crypto";
import { millisecond, parseMicros } from "../core/base/units.ts";
import type { Config } from "./config.ts";
import { invalid } from "./values.ts";

/** The summary holds a result for each. */
export const seedsMax = 1_000_000;
const budgetMsMax = 24 * 3_600_000;
const randomSeedMax = 2 ** 31;

/** Applies QUORUMLOG_SEEDS and QUORUMLOG_BUDGET, unless the options ask for one particular seed. */
export function withEnvironment(config: Config): Config {
  const [seeds, budgetMs] = [process.env["QUORUMLOG_SEEDS"] ?? "", requestedBudgetMs()];
  if (config.isPinned || (seeds === "" && budgetMs === undefined)) return config;
  if (seeds === "" || seeds === "random") {
    const firstSeed = seeds === "" ? config.firstSeed : randomInt(seedsMax, randomSeedMax);
    const more = budgetMs === undefined ? config.lastSeed - config.firstSeed : seedsMax - 1;
    return { ...config, budgetMs, firstSeed, lastSeed: firstSeed + more };
  }
  const [, first = "1", last] = /^(?:(\d{1,15})\.\.)?(\d{1,15})$/.exec(seeds) ?? [];
  const [firstSeed, lastSeed] = [Number(first), Number(last)];
  if (firstSeed <= lastSeed && lastSeed - firstSeed < seedsMax)
    return { ...config, budgetMs, firstSeed, lastSeed };
  throw invalid("QUORUMLOG_SEEDS", `random, or up to ${seedsMax} seeds such as 500 or 501..1000`, seeds);
}

/** For a test runner. A simulation has limits of its own, so this one should never expire first. */
export function testTimeoutMs(): number {
  return process.env["QUORUMLOG_SEEDS"] || process.env["QUORUMLOG_BUDGET"] ? 7 * budgetMsMax : 600_000;
}

export function requestedBudgetMs(): number | undefined {
  const text = process.env["QUORUMLOG_BUDGET"] ?? "";
  if (text === "") return undefined;
  const ms = (parseMicros(text) ?? 0) / millisecond;
  if (ms > 0 && ms <= budgetMsMax) return ms;
  throw invalid("QUORUMLOG_BUDGET", "a time of up to 24h, such as 30s or 5m", text);
}
