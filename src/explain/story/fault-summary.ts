import type { FaultEvent } from "../../core/io/trace.ts";
import { count } from "./lines.ts";
import type { Moment } from "./sentences.ts";

/**
 * The noun under which a fault is counted. Undefined for events that end a fault or are counted elsewhere.
 */
export function nounOf({ fault, detail }: FaultEvent): string | undefined {
  if (fault === "crash") return { kill: "crash", power: "power loss" }[detail] ?? "restart";
  if (fault === "slow-disk") return detail === "1" ? undefined : "slow disk";
  return nouns[fault];
}

const nouns: { readonly [fault: string]: string } = {
  pause: "pause",
  hold: "held step",
  cut: "partition",
  clog: "slow link",
  "clog-bulk": "slow link",
  "clog-control": "slow link",
  "io-failed": "disk error",
  damage: "disk corruption",
  "corrupt-snapshot": "snapshot corruption",
  "data-loss": "disk corruption",
  "full-disk": "full disk",
  wipe: "lost directory",
  "clock-jump": "clock jump",
  "read-only": "read-only node",
  "read-outage": "unreadable disk",
  crowd: "session storm",
};

const plurals: { readonly [noun: string]: string } = {
  crash: "crashes",
  "power loss": "power losses",
  "lost directory": "lost directories",
};

/**
 * `29 crashes, 9 power losses, 9 partitions`. Links that are blocked or delayed at the same instant count
 * once.
 */
export function faultSummary(moments: readonly Moment[]): string {
  const counts = new Map<string, number>();
  let last = "";
  for (const { at, event } of moments) {
    const noun = event.kind === "fault" ? nounOf(event) : undefined;
    if (event.kind !== "fault" || noun === undefined) continue;
    const once = `${at} ${noun} ${noun.endsWith(" link") || noun === "partition" ? "" : event.node}`;
    if (once !== last) counts.set(noun, (counts.get(noun) ?? 0) + 1);
    last = once;
  }
  const parts = [...counts].sort((a, b) => b[1] - a[1]);
  return parts.map(([noun, times]) => count(times, noun, plurals[noun])).join(", ");
}
