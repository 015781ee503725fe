import { type Task, wait } from "../base/task.ts";
import type { ObservedAction } from "../io/events.ts";
import { asFault } from "../io/faults.ts";
import { isMetadataFault } from "../io/metadata.ts";
import type { LedgerWriter } from "../ledger/client/ledger-writer.ts";
import { LedgerFault } from "../ledger/fault.ts";
import type { LedgerMetadata } from "../ledger/metadata/ledger-metadata.ts";
import { type Segment, segmentName } from "./segment.ts";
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
  for (let { segments } = counters; ;) {
    const ledgerId = yield* wait<bigint>((done) => ports.ledgers.newId(done));
    segments = yield* ports.store.reserve(stream, ledgerId, { ...counters, segments });
    ports.events?.emit({ action: "reserves", about: aboutLedger(stream, ledgerId), isHandOver: true });
    try {
      return { segments, ledger: yield* createLedger(ports, config, { ledgerId, customMetadata }) };
    } catch (fault) {
      // Retry if another client chose this id explicitly.
      if (!(fault instanceof LedgerFault) || fault.code !== "ledger-exists") throw fault;
    }
  }
}

/**
 * Starts a segment with the ledger that this writer has just created. A writer that has lost the stream deletes the
 * ledger, because its successor may have looked for it before it existed. @throws as `StreamStore.begin`.
 */
export function* startSegment(
  ports: StreamPorts,
  stream: string,
  segment: Segment,
  counters: StreamCounters,
): Task<SegmentCounter> {
  try {
    return yield* ports.store.begin(stream, segment, counters);
  } catch (fault) {
    if (isRefusal(fault)) yield* removeOwnLedger(ports, stream, segment);
    throw fault;
  }
}

/** Whether the stream has changed, so that no attempt to start the segment can take effect any more. */
function isRefusal(fault: unknown): boolean {
  return (["bad-version", "node-exists", "no-node"] as const).some((code) => isMetadataFault(fault, code));
}

function* removeOwnLedger(ports: StreamPorts, stream: string, segment: Segment): Task<void> {
  const { ledgerId } = segment;
  try {
    // An attempt whose response was lost may have started the segment. Its ledger is then deleted with it.
    const listed = yield* ports.store.segmentOrCompleted(stream, segmentName(segment));
    if (listed?.ledgerId !== ledgerId && (yield* isOurs(ports, stream, ledgerId)))
      yield* removeUnusedLedger(ports, stream, ledgerId);
  } catch (fault) {
    // The caller must learn that it has lost the stream, not why the deletion failed.
    const [about, values] = [aboutLedger(stream, ledgerId), { fault: asFault(fault).code }];
    ports.events?.emit({ action: "cannot delete the unused" satisfies ObservedAction, about, values });
  }
}

/** Deletes the ledger of a segment that another writer never started. */
export function* removeOrphanedLedger(
  ports: StreamPorts,
  stream: string,
  found: StreamSegments,
): Task<SegmentCounter> {
  const { store } = ports;
  const reservedId = yield* store.reserved(stream);
  if (reservedId === undefined || found.all.some(({ ledgerId }) => ledgerId === reservedId))
    return found.segments;
  if (!(yield* isOurs(ports, stream, reservedId))) return found.segments;
  // Its writer may still be alive. Bump the version so that it can no longer start a segment with this
  // ledger.
  const segments = yield* store.reserve(stream, reservedId, found);
  yield* removeUnusedLedger(ports, stream, reservedId);
  return segments;
}

function* removeUnusedLedger({ ledgers, events }: StreamPorts, stream: string, ledgerId: bigint): Task<void> {
  events?.emit({ action: "deletes the unused", about: aboutLedger(stream, ledgerId), isHandOver: true });
  yield* wait<boolean>((done) => ledgers.remove(ledgerId, done));
}

function aboutLedger(stream: string, ledgerId: bigint): readonly string[] {
  return [`ledger ${ledgerId}`, `stream ${stream}`];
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
  return owner.startsWith("/") && !(yield* ports.store.isAbsent(owner)) ? owner : undefined;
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
