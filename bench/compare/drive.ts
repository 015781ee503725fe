import { setTimeout as sleep } from "node:timers/promises";
import { cpuSecondsOf } from "#harness/process-stats";
import type { Load, Turn } from "./system.ts";

/** A system for which this process generates the load. */
export interface LoadTarget {
  /** Its server processes, the leader first. */
  readonly pids: readonly number[];
  /** @param worker zero-based index of the concurrent caller. */
  send(payload: Uint8Array, worker: number): Promise<unknown>;
  /** Number of syncs that the leader has performed. */
  syncs?(): Promise<number>;
}

/** The first operations of a turn all start at once, so measurement waits until the queues have formed. */
export function settleMsOf({ inFlight }: Load, seconds: number): number {
  return inFlight === 1 ? 0 : Math.min(200, Math.round(seconds * 1_000));
}

/** Starts to measure time and CPU time. @returns a function that ends the measurement. */
export function startClocks(servers: readonly number[], client: number): () => Omit<Turn, "latenciesMs"> {
  const read = (): number[] => [client, ...servers].map((pid) => cpuSecondsOf(pid) ?? 0);
  const before = read();
  const begun = performance.now();
  return () => {
    const seconds = (performance.now() - begun) / 1_000;
    const [clientCpuSeconds = 0, ...serverCpuSeconds] = read().map((cpu, at) => cpu - (before[at] ?? 0));
    return { seconds, serverCpuSeconds, clientCpuSeconds };
  };
}

/** Runs one turn. bench/peers/Turns.java does the same for Java clients. */
export async function drive(target: LoadTarget, load: Load, seconds: number): Promise<Turn> {
  const payload = new Uint8Array(load.bytes).fill(65);
  const latenciesMs: number[] = [];
  let counting = false;
  let running = true;
  const work = async (worker: number): Promise<void> => {
    while (running) {
      if (load.pauseMs !== undefined) await sleep(load.pauseMs);
      const begun = performance.now();
      await target.send(payload, worker);
      if (counting) latenciesMs.push(performance.now() - begun);
    }
  };
  const syncsBefore = await target.syncs?.();
  const begun = performance.now();
  const workers = Promise.all(Array.from({ length: load.inFlight }, (_, worker) => work(worker)));
  try {
    // Stop waiting if a worker fails.
    await Promise.race([workers, sleep(settleMsOf(load, seconds))]);
    const stopClocks = startClocks(target.pids, process.pid);
    counting = true;
    await Promise.race([workers, sleep(seconds * 1_000)]);
    // A turn without a completed operation has no latency, so it continues through a stall.
    while (latenciesMs.length === 0) await Promise.race([workers, sleep(10)]);
    counting = false;
    running = false;
    const turn = { ...stopClocks(), latenciesMs };
    await workers;
    if (syncsBefore === undefined) return turn;
    // Reading the counter disturbs the leader, so it is read outside the load and scaled to the measured part.
    const share = (turn.seconds * 1_000) / (performance.now() - begun);
    return { ...turn, syncs: (((await target.syncs?.()) ?? 0) - syncsBefore) * share };
  } finally {
    running = false;
  }
}
