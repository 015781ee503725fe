import { LedgerClient } from "#prod/ledger/ledger-client";
import type { LedgerEntry } from "#prod/ledger/ledger-options";
import type { ReadHandle } from "#prod/ledger/read-handle";
import { drive } from "../append/drive.ts";
import { ApacheBookKeeper } from "../peers/bookkeeper.ts";
import { LocalCluster } from "../support/local-cluster.ts";
import { memoryOf } from "../support/process-stats.ts";

export interface LedgerLoad {
  /** Appends in flight. */
  readonly inFlight: number;
  readonly bytes: number;
  readonly seconds: number;
}

export interface LedgerFigures {
  readonly perSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  /** Sequential reads of the closed ledger, from its first entry. */
  readonly readsPerSecond: number;
  /** Reads of random entries, one at a time. */
  readonly randomReadsPerSecond: number;
}

/** Three local bookies, and a client in a separate process. */
export interface RunningLedgers {
  readonly name: string;
  load(load: LedgerLoad): Promise<LedgerFigures>;
  stop(): Promise<void>;
}

/** Each entry is on all three bookies, and acknowledged once two have synced it. */
const quorums = { ensembleSize: 3, writeQuorumSize: 3, ackQuorumSize: 2, digestType: "CRC32C" } as const;
/** JIT warm-up before measurement starts, as in the load generator for Apache BookKeeper. */
const warmUpSeconds = 5;
const readsMax = 200_000;
const randomReads = 3_000;

/** The bookies of `dlog local`. */
export class QuorumlogLedgers implements RunningLedgers {
  readonly name = "quorumlog";
  private readonly local: LocalCluster;
  private readonly client: LedgerClient;

  private constructor(local: LocalCluster) {
    this.local = local;
    this.client = new LedgerClient({ zkServers: local.servers, ledgersRoot: local.ledgersRoot });
  }

  static async start(): Promise<QuorumlogLedgers> {
    return new QuorumlogLedgers(await LocalCluster.start());
  }

  async load({ inFlight, bytes, seconds }: LedgerLoad): Promise<LedgerFigures> {
    const ledger = await this.client.create(quorums);
    const driven = { pids: [], append: (data: Uint8Array): Promise<unknown> => ledger.append(data) };
    await drive(driven, { bytes, inFlight, seconds: Math.min(warmUpSeconds, seconds) });
    const { perSecond, p50Ms, p99Ms } = await drive(driven, { bytes, inFlight, seconds });
    const last = await ledger.close();
    const reader = await this.client.open(ledger.ledgerId);
    const count = Math.min(last + 1, readsMax);
    const inOrder = await secondsOf(() => readAll(reader.read({ to: count - 1 })));
    const anywhere = await secondsOf(() => readRandomly(reader, count));
    const readsPerSecond = Math.round(count / inOrder);
    return {
      perSecond,
      p50Ms,
      p99Ms,
      readsPerSecond,
      randomReadsPerSecond: Math.round(randomReads / anywhere),
    };
  }

  /** Writes `bytes` bytes to one ledger and reads them back. @returns each bookie's peak memory in MiB. */
  async fill(bytes: number, entryBytes: number): Promise<readonly number[]> {
    const ledger = await this.client.create(quorums);
    const entry = new Uint8Array(entryBytes).fill(65);
    let left = Math.ceil(bytes / entryBytes);
    const worker = async (): Promise<void> => {
      while (left-- > 0) await ledger.append(entry);
    };
    await Promise.all(Array.from({ length: 256 }, worker));
    await ledger.close();
    await readAll((await this.client.open(ledger.ledgerId)).read());
    return this.local.bookiePids.map((pid) => memoryOf(pid)?.residentMaxMiB ?? Number.NaN);
  }

  async stop(): Promise<void> {
    await this.client.close();
    await this.local.stop();
  }
}

async function secondsOf(run: () => Promise<void>): Promise<number> {
  const begun = performance.now();
  await run();
  return (performance.now() - begun) / 1_000;
}

async function readAll(entries: AsyncIterable<LedgerEntry>): Promise<void> {
  let next = 0;
  for await (const { entryId } of entries)
    if (entryId !== next++) throw new Error(`expected entry ${next - 1}, got ${entryId}`);
}

async function readRandomly(reader: ReadHandle, count: number): Promise<void> {
  for (let read = 0; read < randomReads; read++) await reader.get(Math.floor(Math.random() * count));
}

/** Apache BookKeeper's own client and servers. */
export class ApacheLedgers implements RunningLedgers {
  readonly name = "Apache BookKeeper";
  private readonly cluster: ApacheBookKeeper;

  private constructor(cluster: ApacheBookKeeper) {
    this.cluster = cluster;
  }

  static async start(directory: string): Promise<ApacheLedgers> {
    return new ApacheLedgers(await ApacheBookKeeper.start(directory));
  }

  async load({ inFlight, bytes, seconds }: LedgerLoad): Promise<LedgerFigures> {
    const { cluster } = this;
    const figures = await cluster.load<{ readonly [name: string]: number }>(
      "LedgerLoad",
      cluster.metadataUri,
      seconds,
      [inFlight, bytes],
    );
    const figure = (name: string): number => figures[name] ?? Number.NaN;
    return {
      perSecond: figure("acked_per_s"),
      p50Ms: figure("p50_ms"),
      p99Ms: figure("p99_ms"),
      readsPerSecond: figure("reads_per_s"),
      randomReadsPerSecond: figure("random_reads_per_s"),
    };
  }

  stop(): Promise<void> {
    return this.cluster.stop();
  }
}
