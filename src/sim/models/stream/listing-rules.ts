import { segmentName } from "../../../core/stream/segment.ts";
import type { StreamStore } from "../../../core/stream/stream-store.ts";
import type { NamespaceModel } from "./namespace-model.ts";

/**
 * A list of a stream's segments has each one that existed throughout the call. A list that is read with a watch may
 * be stale, and then ends at the segment counter that was read with it.
 */
export function withCheckedListings(
  store: StreamStore,
  models: NamespaceModel,
  process: string,
): StreamStore {
  const read = store.read.bind(store);
  store.read = function* (stream, watch) {
    const model = models.streams.get(stream);
    const before = model?.segments.slice() ?? [];
    const listing = yield* read(stream, watch);
    // A stale list may show a predecessor of the stream, or an empty segment whose number was used again.
    const isCurrent =
      watch === undefined || (model?.isFirstOfItsName && model.segmentsStarted === before.length);
    if (model === undefined || !isCurrent) return listing;
    const listed = new Set(listing.all.map(({ sequence }) => sequence));
    const omitted = before.find((segment, at) => {
      const { sequence, ledgerId } = segment.node;
      const isExpected = watch === undefined || sequence <= listing.segments.last;
      return (
        isExpected && !listed.has(sequence) && model.segments[at] === segment && models.ledgers.has(ledgerId)
      );
    });
    if (omitted !== undefined)
      model.fail(
        "segments-are-listed",
        `it exists, but ${process} lists ${listing.all.map(segmentName).join(", ") || "no segment"}`,
        omitted.node.sequence,
      );
    return listing;
  };
  return store;
}
