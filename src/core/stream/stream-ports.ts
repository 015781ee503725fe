import type { ConcurrencyLimit } from "../base/concurrency-limit.ts";
import { type Task, wait } from "../base/task.ts";
import { type Micros, mebibyte, second } from "../base/units.ts";
import type { Events } from "../io/events.ts";
import type { TaskPorts } from "../io/periodic-task.ts";
import type { LedgerReader } from "../ledger/client/ledger-reader.ts";
import type { LedgerWriter } from "../ledger/client/ledger-writer.ts";
import type { CreateLedger, Ledgers } from "../ledger/client/ledgers.ts";
import type { StreamStore } from "./stream-store.ts";

/** The services that streams depend on. */
export interface StreamPorts extends TaskPorts {
  readonly store: StreamStore;
  readonly ledgers: Ledgers;
  readonly events?: Events;
  /** Limits how many of a process's writers start or complete a segment at the same time. */
  readonly segmentChanges?: ConcurrencyLimit;
}

/** Which completed segments the writer deletes, with their ledgers. Truncated segments are always deleted. */
export interface Retention {
  /** Delete segments older than this. Undefined keeps them forever. */
  readonly span: Micros | undefined;
  /** Ignore age, because the application truncates its streams itself. */
  readonly truncatedOnly: boolean;
  /** Delete a segment once the completed ones after it have this size. */
  readonly bytesMax?: number | undefined;
  /** Also delete from streams that start no segment, including their last records. */
  readonly expiresIdle?: boolean;
}

export interface StreamConfig {
  readonly ensembleSize: number;
  readonly writeQuorumSize: number;
  readonly ackQuorumSize: number;
  /** The writer rolls to a new segment once the current one reaches this size or age. */
  readonly segmentBytesMax: number;
  readonly segmentSpan: Micros;
  /** An entry holds records up to this size, or a single larger record. Default: 1,000 KiB. */
  readonly entryBytesTarget?: number;
  /** How many runs of its clients' records a stream remembers for deduplication. Default: 8,192. */
  readonly writerRunsMax?: number;
  /** Total size of the records that are waiting for bookies. */
  readonly pendingBytesMax: number;
  readonly retention: Retention;
}

export const defaultStreamConfig: StreamConfig = {
  ensembleSize: 3,
  writeQuorumSize: 3,
  ackQuorumSize: 2,
  segmentBytesMax: 256 * mebibyte,
  segmentSpan: 7_200 * second,
  pendingBytesMax: 32 * mebibyte,
  retention: { span: undefined, truncatedOnly: false, expiresIdle: true },
};

/** DistributedLog's ledgers have no password. */
const password = new Uint8Array(0);

export function* createLedger(
  { ledgers }: StreamPorts,
  config: StreamConfig,
  { ledgerId, customMetadata }: Pick<CreateLedger, "ledgerId" | "customMetadata">,
): Task<LedgerWriter> {
  const { ensembleSize, writeQuorumSize, ackQuorumSize } = config;
  return yield* wait<LedgerWriter>((done) =>
    ledgers.create(
      {
        ensembleSize,
        writeQuorumSize,
        ackQuorumSize,
        digestType: "CRC32",
        password,
        customMetadata,
        ledgerId,
        isAllocated: true,
        ownEntryIds: false,
        deferredSync: false,
        allowsAbsentBookies: true,
      },
      done,
    ),
  );
}

/**
 * @param recover fence the ledger's writer and close the ledger.
 * @param isBrief the reader will not follow the ledger, and sets no watch.
 */
export function* openLedger(
  { ledgers }: StreamPorts,
  ledgerId: bigint,
  recover: boolean,
  isBrief = false,
): Task<LedgerReader> {
  return yield* wait<LedgerReader>((done) => ledgers.open(ledgerId, { password, recover, isBrief }, done));
}

/** For a brief reader that already knows a last add confirmed, or reads it itself. Contacts no bookie. */
export function* openAtLac({ ledgers }: StreamPorts, ledgerId: bigint, knownLac: number): Task<LedgerReader> {
  const options = { password, recover: false, isBrief: true, knownLac };
  return yield* wait<LedgerReader>((done) => ledgers.open(ledgerId, options, done));
}

/** Appends wait for these reads, so they do not wait for a slow bookie. */
export function* openForTakeover(
  { ledgers }: StreamPorts,
  ledgerId: bigint,
  { recover }: { readonly recover: boolean },
): Task<LedgerReader> {
  const options = { password, recover, isBrief: true, isUrgent: true };
  return yield* wait<LedgerReader>((done) => ledgers.open(ledgerId, options, done));
}
