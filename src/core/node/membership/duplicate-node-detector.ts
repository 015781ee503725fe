import type { NodeId } from "../../base/brand.ts";
import { type Micros, second } from "../../base/units.ts";
import type { Clock } from "../../io/clock.ts";

/**
 * A directory that has been silent for this long is considered gone: a live node sends a hello every second.
 */
const contactTimeout: Micros = 3 * second;

/**
 * Tracks when each directory that uses a node's name was last heard, to detect duplicates. Also tracks recent
 * rejections by peers.
 */
export class DuplicateNodeDetector {
  private readonly clock: Pick<Clock, "monotonic">;
  private readonly heardAt = new Map<NodeId, Map<string, Micros>>();
  private readonly refusals = new Map<NodeId, { readonly reason: string; readonly at: Micros }>();

  constructor(clock: Pick<Clock, "monotonic">) {
    this.clock = clock;
  }

  heard(node: NodeId, directoryId: string): void {
    const now = this.clock.monotonic();
    const heard = this.heardAt.getOrInsertComputed(node, () => new Map<string, Micros>());
    for (const [one, at] of heard) if (now - at >= contactTimeout) heard.delete(one);
    heard.set(directoryId, now);
  }

  /** The process at the node's address rejected our hello. */
  refused(node: NodeId, reason: string): void {
    this.refusals.set(node, { reason, at: this.clock.monotonic() });
  }

  /**
   * Why the node rejected us in the last few seconds, if it did. Hellos are repeated, so this stays current.
   */
  refusalBy(node: NodeId): string | undefined {
    const refusal = this.refusals.get(node);
    return refusal !== undefined && this.clock.monotonic() - refusal.at < contactTimeout
      ? refusal.reason
      : undefined;
  }

  /** Another directory that has used the same node name in the last few seconds, if any. */
  duplicateOf(node: NodeId, directoryId: string): string | undefined {
    const now = this.clock.monotonic();
    for (const [one, at] of this.heardAt.get(node) ?? [])
      if (one !== directoryId && now - at < contactTimeout) return one;
    return undefined;
  }
}
