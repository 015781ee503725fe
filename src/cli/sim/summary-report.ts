import { happened } from "../../explain/story/failure.ts";
import { focusOf } from "../../explain/story/focus.ts";
import { count, wrapped } from "../../explain/story/lines.ts";
import { propertyOf } from "../../explain/story/properties.ts";
import type { SimArguments } from "./sim-args.ts";
import { type CommandVerdict, rate, replayCommand, verdictText } from "./sim-report.ts";
import { faultsText, noFaultLine } from "./sim-settings.ts";
import { coverageSeedsMin, type Failed, type Summary } from "./sim-summary.ts";

/** The most additional seeds that are listed for the same property. */
const otherSeedsMax = 12;

/** The text summary of many seeds. */
export function summaryReport(
  summary: Summary,
  verdict: CommandVerdict,
  args: SimArguments,
  wallMs: number,
): string {
  const { seeds, passed, failed } = summary;
  const seconds = wallMs / 1e3;
  const checksCoverage = seeds >= coverageSeedsMin;
  const left = args.lastSeed - args.firstSeed + 1 - seeds;
  const head = `${args.plan.scenario}, seeds ${args.firstSeed} to ${args.lastSeed}`;
  if (seeds === 0) return `${head}: none has finished yet\n`;
  const { simulatedMs, acked, faults } = summary.medians.json;
  const lines = [
    `${head}: ${passed} of ${seeds} passed${left === 0 ? "" : `, ${left} did not run`}`,
    "",
    ...(failed.length === 0 ? [] : failureGroups(failed, args)),
    `${verdictText(verdict)}  ${count(summary.acked, "append")} acknowledged, ${count(summary.elections, "election")}`,
    ...(summary.hadFaults ? [] : [noFaultLine]),
    ...(args.plan.checkDeterminism ? [checkedString(summary)] : []),
    `      ${(summary.simulatedMicros / 1e6).toFixed(0)} s simulated in ${seconds.toFixed(1)} s: ${(seeds / seconds).toFixed(1)} seeds/s, ${rate(summary.events, wallMs)} events/s`,
    `      The median seed: ${count(acked, "append")}, ${count(faults, "fault")}, ${(simulatedMs / 1e3).toFixed(1)} s`,
  ];
  if (args.settings || checksCoverage)
    lines.push("", ...wrapped("Faults: ", faultsText(summary.faultCounts)));
  if (args.settings || checksCoverage)
    lines.push(...summary.situations.lines(), ...summary.nemesisFaults.lines());
  const { missed, belowFloor } = summary;
  if (missed.length > 0) lines.push("", `Never reached in ${count(seeds, "seed")}: ${missed.join(", ")}`);
  if (belowFloor.length > 0) lines.push("", `The median seed is below the floor: ${belowFloor.join("; ")}`);
  if (failed.length === 0)
    lines.push("", "Next: see what happened in one of them", `  ${replayCommand(args.plan, args.firstSeed)}`);
  return `${lines.join("\n")}\n`;
}

function checkedString({ failed, seeds }: Summary): string {
  const differ = failed.filter(({ verdict }) => verdict === "nondeterminism").length;
  return differ === 0
    ? "      Every seed ran twice, and both runs were identical, event by event"
    : `      Every seed ran twice, and for ${differ} of ${seeds} the two runs differed`;
}

/**
 * One paragraph per violated property. The seed that fails earliest comes first, because it is the quickest
 * to understand.
 */
function failureGroups(failed: readonly Failed[], { plan }: SimArguments): string[] {
  const groups = new Map<string, Failed[]>();
  for (const one of failed) {
    const property = one.violation === null ? one.verdict : propertyOf(one.violation).sentence;
    groups.set(property, [...(groups.get(property) ?? []), one]);
  }
  return [...groups].flatMap(([property, list]) => {
    const [first, ...others] = list.sort((a, b) => endOf(a) - endOf(b) || a.seed - b.seed);
    if (first === undefined) return [];
    const { seed, violation } = first;
    const named = others.slice(0, otherSeedsMax).map((one) => one.seed);
    const more = others.length > named.length ? ` and ${others.length - named.length} more` : "";
    return [
      ...wrapped("Violated: ", `${property} (${count(list.length, "seed")})`),
      ...(violation === null
        ? []
        : wrapped(
            "  ",
            `seed ${seed}, at ${(violation.atMicros / 1e6).toFixed(3)} s: ${happened(violation, focusOf(violation, []))}`,
          )),
      `  ${replayCommand(plan, seed)}`,
      ...(named.length === 0
        ? []
        : wrapped("  ", `also ${others.length === 1 ? "seed" : "seeds"} ${named.join(", ")}${more}`)),
      "",
    ];
  });
}

function endOf({ violation }: Failed): number {
  return violation?.atMicros ?? Number.POSITIVE_INFINITY;
}
