import { median, quantile, round, sum } from "#harness/figures";
import type { Figures, Load, Turn } from "./system.ts";
import type { WarmUp } from "./warm-up.ts";

/** Results over all turns together, so that a stall in one of them counts. */
export interface Totals {
  readonly perSecond: number;
  /** The rate of each turn. */
  readonly turnsPerSecond: readonly number[];
  readonly p50Ms: number;
  readonly p99Ms: number;
  /** CPU time per operation for each server process. The leader comes first if it is known. */
  readonly serverCpuMicros: readonly number[];
  readonly clientCpuMicros: number;
  /** The median time to ready, if every turn started new servers. */
  readonly readyMs?: number;
  readonly more: Figures;
}

/** One system under one load. */
export interface Cell extends Load, Totals {
  readonly name: string;
  readonly version: string;
  readonly note: string;
  /** Absent if the system was measured cold. */
  readonly warmUp?: WarmUp;
}

export function operationsOf({ operations, latenciesMs }: Turn): number {
  return operations ?? latenciesMs.length;
}

/** @throws Error if no operation completed. */
export function totalsOf(turns: readonly Turn[]): Totals {
  const latencies = turns.flatMap(({ latenciesMs }) => latenciesMs).sort((a, b) => a - b);
  if (latencies.length === 0) throw new Error("no operation completed; increase --seconds");
  const total = (figure: (turn: Turn) => number | undefined): number =>
    sum(turns.map((turn) => figure(turn) ?? 0));
  const operations = total(operationsOf);
  const micros = (seconds: number): number => Math.round((seconds * 1e7) / operations) / 10;
  const seconds = total((turn) => turn.seconds);
  const syncs = total((turn) => turn.syncs);
  const readBytes = total((turn) => turn.serverReadBytes);
  const readyMs = turns.flatMap((turn) => turn.readyMs ?? []);
  return {
    perSecond: Math.round(operations / seconds),
    turnsPerSecond: turns.map((turn) => Math.round(operationsOf(turn) / turn.seconds)),
    p50Ms: round(quantile(latencies, 0.5)),
    p99Ms: round(quantile(latencies, 0.99)),
    serverCpuMicros: (turns[0]?.serverCpuSeconds ?? []).map((_, at) =>
      micros(total((turn) => turn.serverCpuSeconds[at])),
    ),
    clientCpuMicros: micros(total((turn) => turn.clientCpuSeconds)),
    ...(readyMs.length > 0 && { readyMs: Math.round(median(readyMs)) }),
    more: {
      ...(syncs > 0 && { "leader syncs/s": Math.round(syncs / seconds) }),
      ...(readBytes > 0 && { "server bytes read": Math.round(readBytes / operations) }),
    },
  };
}

export function isSameLoad(a: Load, b: Load): boolean {
  return a.operation === b.operation && a.bytes === b.bytes && a.inFlight === b.inFlight;
}

export function describeLoad({ operation, bytes, inFlight }: Load): string {
  return `${operation === undefined ? "" : `${operation}, `}${bytes} bytes, ${inFlight} in flight`;
}
