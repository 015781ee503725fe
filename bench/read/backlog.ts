import { setTimeout as sleep } from "node:timers/promises";
import { sum } from "#harness/figures";
import { bytesReadBy } from "#harness/process-stats";
import { Processes } from "#harness/servers/processes";
import { startClocks } from "../compare/drive.ts";
import type { Running, System, Turn } from "../compare/system.ts";
import { recordBytes, recordOf, SequenceCheck } from "./records.ts";

const fillInFlight = 256;
/** The servers must read at least this share of the records' bytes from files. */
const fileShareMin = 0.9;
/** Three checkpoint intervals of a bookie. */
const flushMsMax = 30_000;

class ServedFromMemory extends Error {}

/** Running servers with an empty log, stream or topic. */
export interface Store {
  readonly version: string;
  readonly pids: readonly number[];
  /** Record n belongs to partition n modulo this number. Order is defined within a partition. */
  readonly partitions: number;
  /** Stores the records of a partition in call order. */
  append(record: Uint8Array, partition: number): Promise<unknown>;
  /** Runs a new consumer from the oldest record until the servers report the end. */
  readAll(receive: (record: Uint8Array, partition: number) => void): Promise<void>;
}

/**
 * Starts a system by filling a store. One operation is one record that a consumer has read.
 * @param open registers its clients with `processes.onStop`.
 */
export function backlogOf(records: number, open: (processes: Processes) => Promise<Store>): System["start"] {
  return async (directory): Promise<Running> => {
    const processes = new Processes(directory);
    try {
      const store = await open(processes);
      await fill(store, records);
      await waitForFlush(store, records);
      return {
        version: store.version,
        drive: (_, seconds) => catchUp(store, { records, seconds }),
        stop: () => processes.stop(),
      };
    } catch (error) {
      await processes.stop();
      throw error;
    }
  };
}

async function fill(store: Store, records: number): Promise<void> {
  let next = 0;
  const work = async (): Promise<void> => {
    for (let number = next++; number < records; number = next++)
      await store.append(recordOf(number), number % store.partitions);
  };
  await Promise.all(Array.from({ length: fillInFlight }, work));
}

/** Servers keep the newest records in memory for a while. Repeats unmeasured passes until one is served from files. */
export async function waitForFlush(store: Store, records: number): Promise<void> {
  const until = performance.now() + flushMsMax;
  for (;;) {
    try {
      await catchUp(store, { records, seconds: 0 });
      return;
    } catch (error) {
      if (!(error instanceof ServedFromMemory) || performance.now() > until) throw error;
      await sleep(1_000);
    }
  }
}

/**
 * One turn: the number of whole passes over the backlog that comes closest to `seconds`, and at least one. A partial
 * pass would leave the oldest records in the servers' caches for the next turn. Its latencies are those of the passes.
 * @throws Error if a pass returns wrong records, or if the servers did not read them from files.
 */
export async function catchUp(
  store: Store,
  { records, seconds }: { readonly records: number; readonly seconds: number },
): Promise<Turn> {
  const latenciesMs: number[] = [];
  const bytesBefore = bytesReadBy(store.pids);
  const stopClocks = startClocks(store.pids, process.pid);
  do {
    const check = new SequenceCheck({ records, partitions: store.partitions });
    const begun = performance.now();
    await store.readAll((record, partition) => check.receive(record, partition));
    latenciesMs.push(performance.now() - begun);
    check.finish();
  } while (sum(latenciesMs) * (1 + 0.5 / latenciesMs.length) < seconds * 1_000);
  const turn = { ...stopClocks(), latenciesMs, operations: records * latenciesMs.length };
  const bytesAfter = bytesReadBy(store.pids);
  if (bytesBefore === undefined || bytesAfter === undefined) return turn;
  const serverReadBytes = bytesAfter - bytesBefore;
  const share = serverReadBytes / (turn.operations * recordBytes);
  if (share < fileShareMin)
    throw new ServedFromMemory(
      `the servers read only ${Math.floor(share * 100)}% of the records' bytes from files, and had the rest in memory; increase --backlog`,
    );
  return { ...turn, serverReadBytes };
}
