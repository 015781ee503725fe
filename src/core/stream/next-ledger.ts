import { type Task, wait } from "../base/task.ts";
import type { LedgerWriter } from "../ledger/client/ledger-writer.ts";
import { LedgerFault } from "../ledger/fault.ts";
import type { LedgerMetadata } from "../ledger/metadata/ledger-metadata.ts";
import { createLedger, type StreamConfig, type StreamPorts } from "./stream-ports.ts";
import type { StreamCounters, StreamSegments } from "./stream-store.ts";

type SegmentCounter = StreamCounters["segments"];

/** The key in a ledger's custom metadata that records the stream it was created for. */
const ownerKey = "stream";

/**
 * Creates the ledger for a stream's next segment. The id is recorded before the ledger exists, so that if the
 * writer crashes before the segment starts, the next writer finds it.
 */
export function* createNextLedger(
  ports: StreamPorts,
  { stream, config }: { readonly stream: string; readonly config: StreamConfig },
  counters: StreamCounters,
): Task<{ readonly ledger: LedgerWriter; readonly segments: SegmentCounter }> {
  const customMetadata = new Map([[ownerKey, new TextEncoder().encode(ports.store.pathOf(stream))]]);
  for (let { segments } = counters; ; ) {
    const ledgerId = yield* wait<bigint>((done) => ports.ledgers.newId(done));
    segments = yield* ports.store.reserve(stream, ledgerId, { ...counters, segments });
    const about = [`ledger ${ledgerId}`, `stream ${stream}`];
    ports.events?.emit({ action: "reserves", about, isHandOver: true });
    try {
      return { segments, ledger: yield* createLedger(ports, config, { ledgerId, customMetadata }) };
    } catch (fault) {
      // Retry if another client chose this id explicitly.
      if (!(fault instanceof LedgerFault) || fault.code !== "ledger-exists") throw fault;
    }
  }
}

/** Deletes the ledger of a segment that never started. */
export function* removeOrphanedLedger(
  ports: StreamPorts,
  stream: string,
  found: StreamSegments,
): Task<SegmentCounter> {
  const { store, ledgers } = ports;
  const reservedId = yield* store.reserved(stream);
  if (reservedId === undefined || found.all.some(({ ledgerId }) => ledgerId === reservedId))
    return found.segments;
  if (!(yield* isOurs(ports, stream, reservedId))) return found.segments;
  // Its writer may still be alive. Bump the version so that it can no longer start a segment with this
  // ledger.
  const segments = yield* store.reserve(stream, reservedId, found);
  const about = [`ledger ${reservedId}`, `stream ${stream}`];
  ports.events?.emit({ action: "deletes the unused", about, isHandOver: true });
  yield* wait<boolean>((done) => ledgers.remove(reservedId, done));
  return segments;
}

function* isOurs(ports: StreamPorts, stream: string, ledgerId: bigint): Task<boolean> {
  return (yield* ownerOf(ports, ledgerId)) === ports.store.pathOf(stream);
}

/**
 * A segment refers to its ledger only by id, and ids restart when the bookies' metadata is formatted. A
 * stream that outlives that must not touch the ledgers of newer streams.
 * @returns the stream that the ledger was created for, if that is another one and exists. A renamed stream
 * keeps its ledgers.
 */
export function* otherOwnerOf(
  ports: StreamPorts,
  stream: string,
  ledgerId: bigint,
): Task<string | undefined> {
  const owner = yield* ownerOf(ports, ledgerId);
  if (owner === undefined || owner === ports.store.pathOf(stream)) return undefined;
  return owner.startsWith("/") && (yield* ports.store.existsAt(owner)) ? owner : undefined;
}

function* ownerOf({ ledgers }: StreamPorts, ledgerId: bigint): Task<string | undefined> {
  const metadata = yield* ledgers.metadataOf(ledgerId);
  return metadata && streamOfLedger(metadata);
}

/** The root znode of the stream that a ledger was created for. Apache's writers do not record it. */
export function streamOfLedger({ customMetadata }: LedgerMetadata): string | undefined {
  const owner = customMetadata.get(ownerKey);
  return owner === undefined ? undefined : new TextDecoder().decode(owner);
}
