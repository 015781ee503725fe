import { setTimeout as pause } from "node:timers/promises";
import { retry } from "#harness/processes";
import type { Process } from "#harness/servers/process";
import type { Processes } from "#harness/servers/processes";
import type { Pace } from "../nodes/load.ts";
import { ServiceLoad, type Writer } from "../nodes/service-loads.ts";

export const signals = ["SIGTERM", "SIGKILL", "SIGSTOP"] as const;
export type Signal = (typeof signals)[number];

const gapMsMax = { SIGTERM: 1_000, SIGKILL: 2_000, SIGSTOP: 5_000 };
/** The victim stays away for this long, and until every writer is served without it. */
const absentMsMin = { SIGTERM: 2_500, SIGKILL: 2_500, SIGSTOP: 8_000 };
const absentMsMax = 45_000;
const settleMs = 2_000;

export interface SteadyWriter extends Writer, Pace {
  readonly name: string;
  /** After which signals it must see no error, and store nothing twice. A peer is only measured. */
  readonly hides: "every fault" | "planned stops" | "nothing";
}

export interface Victim {
  readonly name: string;
  /** @param label is unique to the fault, and valid as the name of a topic, stream or znode. */
  writers(cluster: Processes, label: string): Promise<readonly SteadyWriter[]>;
  /** Called while the writers run. */
  find(cluster: Processes): Promise<Process>;
}

export interface System {
  readonly victims: readonly Victim[];
  start(cluster: Processes): Promise<void>;
  ready(cluster: Processes): Promise<unknown>;
}

export interface Cell {
  readonly victim: string;
  readonly signal: Signal;
  readonly writer: string;
  readonly gapMs: number;
  readonly errors: number;
  readonly duplicates: number;
  readonly readBack: number;
  readonly problems: readonly string[];
}

/** Injects one fault. @returns a cell for each writer. */
export async function measure(
  cluster: Processes,
  system: System,
  victim: Victim,
  signal: Signal,
): Promise<readonly Cell[]> {
  await system.ready(cluster);
  const writers = await victim.writers(cluster, `${victim.name} ${signal}`.replaceAll(" ", "-"));
  const running = writers.map((writer) => ({
    writer,
    load: new ServiceLoad(writer.name, writer, { pauseMs: 10, ...writer }),
  }));
  for (const { load } of running) cluster.onStop(() => load.close());
  const unserved = (since: number) => running.find(({ load }) => load.servedFrom <= since)?.load;
  const served = (since: number): Promise<void> =>
    retry(`${victim.name} ${signal}`, async () => {
      cluster.all[0]?.checkNotEnded();
      const load = unserved(since);
      if (load !== undefined)
        throw new Error(`${load.service} is not served: ${load.errors.at(-1)?.message}`);
    });
  await served(0);
  await served(performance.now() + 500);

  const target = await victim.find(cluster);
  const from = performance.now();
  if (signal === "SIGSTOP") target.signal(signal);
  else await target.stop(signal);
  const goneAt = performance.now();
  await pause(absentMsMin[signal]);
  while (unserved(performance.now() - settleMs) && performance.now() < goneAt + absentMsMax) {
    target.checkNotEnded();
    await pause(50);
  }
  if (signal === "SIGSTOP") target.signal("SIGCONT");
  else target.executeAgain();
  await system.ready(cluster);
  await served(performance.now() + settleMs);

  await Promise.all(running.map(({ load }) => load.stop()));
  const cells: Cell[] = [];
  for (const { writer, load } of running) {
    cells.push({ victim: victim.name, signal, ...judge(writer, load, await writer.stored(), signal, from) });
    await load.close();
  }
  return cells;
}

function judge(
  { name, hides }: SteadyWriter,
  load: ServiceLoad,
  stored: readonly number[],
  signal: Signal,
  from: number,
): Omit<Cell, "victim" | "signal"> {
  const times = load.acknowledgedAt.slice(load.acknowledgedAt.findLastIndex((at) => at <= from));
  const gapMs = Math.round(times.reduce((longest, at, n) => Math.max(longest, at - (times[n - 1] ?? at)), 0));
  const errors = load.errors.filter(({ at }) => at >= from);
  const distinct = new Set(stored);
  const lost = load.numbers.filter((number) => !distinct.has(number));
  const duplicates = stored.length - distinct.size;
  const isHidden = hides === "every fault" || (hides === "planned stops" && signal === "SIGTERM");
  const problems: string[] = [];
  if (lost.length > 0) problems.push(`${lost.length} writes are lost, such as number ${lost[0]}`);
  if (hides !== "nothing" && gapMs >= gapMsMax[signal])
    problems.push(`the gap is ${gapMs} ms; the limit is ${gapMsMax[signal]}`);
  if (isHidden && errors.length > 0)
    problems.push(`${errors.length} writes failed, the first with: ${errors[0]?.message}`);
  if (isHidden && duplicates > 0) problems.push(`${duplicates} writes are stored twice`);
  return { writer: name, gapMs, errors: errors.length, duplicates, readBack: distinct.size, problems };
}
