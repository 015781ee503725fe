import { missingJava } from "#harness/java";
import { memoryOf } from "#harness/process-stats";
import { ownVersion } from "#harness/project";
import { Processes } from "#harness/servers/processes";
import { startDlogLocal } from "#harness/servers/stream-cluster";
import { LedgerClient } from "#prod/clients/ledgers/ledger-client";
import type { LedgerEntry } from "#prod/clients/ledgers/ledger-options";
import type { ReadHandle } from "#prod/clients/ledgers/read-handle";
import { drive } from "../compare/drive.ts";
import type { Figures, Running, System } from "../compare/system.ts";
import { ApacheBookKeeper } from "../peers/bookkeeper.ts";

const quorums = { ensembleSize: 3, writeQuorumSize: 3, ackQuorumSize: 2, digestType: "CRC32C" } as const;
const note = "after a majority has synced it";
/** LedgerLoad.java reads as many entries. */
const readsMax = 200_000;
const randomReads = 3_000;

/** @param readsBack after each load, close the ledger and measure reads of it. */
export function ledgerSystems({ alone, readsBack }: { alone: boolean; readsBack: boolean }): System[] {
  const ours: System = { name: "quorumlog", note, start: (directory) => startOurs(directory, readsBack) };
  const apache: System = {
    name: "BookKeeper",
    note,
    warmUp: "jvm",
    missing: missingJava,
    start: async (directory) => {
      const cluster = await ApacheBookKeeper.start(directory);
      const { finishLoad, ...running } = await cluster.startClient(["LedgerLoad", cluster.metadataUri]);
      return readsBack ? { ...running, finishLoad } : running;
    },
  };
  return alone ? [ours] : [ours, apache];
}

async function startLocal(directory?: string) {
  const processes = directory === undefined ? Processes.temporary("bench") : new Processes(directory);
  const local = await startDlogLocal(processes);
  const client = new LedgerClient({ zkServers: local.servers, ledgersRoot: local.ledgersRoot });
  const stop = async (): Promise<void> => {
    await client.close();
    await (directory === undefined ? processes.dispose() : processes.stop());
  };
  return { local, client, stop };
}

async function startOurs(directory: string, readsBack: boolean): Promise<Running> {
  const { local, client, stop } = await startLocal(directory);
  let current: ReturnType<LedgerClient["create"]> | undefined;
  const open = (): ReturnType<LedgerClient["create"]> => (current ??= client.create(quorums));
  const finishLoad = async (): Promise<Figures> => {
    const ledger = await open();
    current = undefined;
    const count = Math.min((await ledger.close()) + 1, readsMax);
    const reader = await client.open(ledger.ledgerId);
    return {
      "reads/s": await rateOf(count, () => readAll(reader.read({ to: count - 1 }))),
      "random reads/s": await rateOf(randomReads, () => readRandomly(reader, count)),
    };
  };
  return {
    version: ownVersion,
    drive: async (load, seconds) => {
      const ledger = await open();
      const pids = [...local.pids("metadata"), ...local.pids("bookie")];
      return drive({ pids, send: (data) => ledger.append(data) }, load, seconds);
    },
    ...(readsBack && { finishLoad }),
    stop,
  };
}

/** Writes `bytes` bytes to one ledger and reads them back. @returns each bookie's peak memory in MiB. */
export async function fillLedger(bytes: number, entryBytes: number): Promise<readonly number[]> {
  const { local, client, stop } = await startLocal();
  try {
    const ledger = await client.create(quorums);
    const entry = new Uint8Array(entryBytes).fill(65);
    let left = Math.ceil(bytes / entryBytes);
    const worker = async (): Promise<void> => {
      while (left-- > 0) await ledger.append(entry);
    };
    await Promise.all(Array.from({ length: 256 }, worker));
    await ledger.close();
    await readAll((await client.open(ledger.ledgerId)).read());
    return local.pids("bookie").map((pid) => memoryOf(pid)?.residentMaxMiB ?? Number.NaN);
  } finally {
    await stop();
  }
}

async function rateOf(operations: number, run: () => Promise<void>): Promise<number> {
  const begun = performance.now();
  await run();
  return Math.round((operations * 1_000) / (performance.now() - begun));
}

async function readAll(entries: AsyncIterable<LedgerEntry>): Promise<void> {
  let next = 0;
  for await (const { entryId } of entries)
    if (entryId !== next++) throw new Error(`expected entry ${next - 1}, got ${entryId}`);
}

async function readRandomly(reader: ReadHandle, count: number): Promise<void> {
  for (let read = 0; read < randomReads; read++) await reader.get(Math.floor(Math.random() * count));
}
