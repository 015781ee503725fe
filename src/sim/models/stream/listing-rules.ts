import { segmentName } from "../../../core/stream/segment.ts";
import type { StreamStore } from "../../../core/stream/stream-store.ts";
import { observe } from "../../engine/hook.ts";
import type { NamespaceModel } from "./namespace-model.ts";

/**
 * A list of a stream's segments has each one that existed throughout the call. A list that is read with a watch may
 * be stale, and then ends at the segment counter that was read with it.
 */
export function checkListings(store: StreamStore, models: NamespaceModel, process: string): void {
  observe(store, "read", (call, stream, watch) => {
    const model = models.streams.get(stream);
    if (model === undefined) return;
    const before = model.segments.slice();
    call.ended((error, listing) => {
      // A stale list may show a predecessor of the stream, or an empty segment whose number was used again.
      const isCurrent =
        watch === undefined || (model.isFirstOfItsName && model.segmentsStarted === before.length);
      if (error !== undefined || !isCurrent) return;
      const listed = new Set(listing.all.map(({ sequence }) => sequence));
      const omitted = before.find((segment, at) => {
        const { sequence, ledgerId } = segment.node;
        const isExpected = watch === undefined || sequence <= listing.segments.last;
        return (
          isExpected &&
          !listed.has(sequence) &&
          model.segments[at] === segment &&
          models.ledgers.has(ledgerId)
        );
      });
      if (omitted !== undefined)
        model.fail(
          "segments-are-listed",
          `it exists, but ${process} lists ${listing.all.map(segmentName).join(", ") || "no segment"}`,
          omitted.node.sequence,
        );
    });
  });
}
