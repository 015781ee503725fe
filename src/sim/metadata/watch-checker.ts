import { eventTypes } from "../../core/metadata/codes.ts";
import type { SetWatches, WatcherEvent } from "../../core/metadata/records.ts";
import type { WriteOrder } from "./write-order.ts";

export type Watched = "data" | "children";

export function watchOf(kind: Watched, path: string): string {
  return `${kind} ${path}`;
}

/**
 * Checks one client's watches: each fires once, only for a real change, and before the client can see that
 * change.
 */
export class WatchChecker {
  private readonly client: string;
  private readonly order: WriteOrder;
  /** The zxid at which each watch was set. */
  private readonly set = new Map<string, number>();
  /** Watches that have fired, and whose znode the client has not read since. */
  private readonly fired = new Map<string, number>();

  constructor(client: string, order: WriteOrder) {
    this.client = client;
    this.order = order;
  }

  add(watchKey: string, zxid: number): void {
    this.set.set(watchKey, zxid);
  }

  event({ type, path }: WatcherEvent): void {
    const watchKey = watchOf(type === eventTypes.childrenChanged ? "children" : "data", path ?? "");
    const since = this.set.get(watchKey);
    if (since === undefined)
      return this.order.fail(
        "watches-are-told-once",
        `${this.client} got an event for ${watchKey}, which it does not watch`,
      );
    this.set.delete(watchKey);
    this.fired.set(watchKey, since);
  }

  /**
   * The client got a response as of `zxid`. Every watch on something that changed up to then must already
   * have fired.
   */
  checkResponse(zxid: number): void {
    for (const [watchKey, since] of this.set) {
      const change = this.order.changeWithin(watchKey, since, zxid);
      if (change !== undefined)
        this.order.fail(
          "watches-come-first",
          `${this.client} got a response as of transaction ${zxid}, but no event for transaction ${change}, which changed ${watchKey}`,
        );
    }
  }

  /** @param changed the last transaction that changed what the client read. */
  checkRead(watchKey: string, changed: number): void {
    const since = this.fired.get(watchKey);
    this.fired.delete(watchKey);
    if (since !== undefined && changed <= since)
      this.order.fail(
        "watches-are-told-once",
        `${this.client} got an event for ${watchKey}, which has not changed`,
      );
  }

  /** After reconnecting, the client may be on a server that has not yet applied the last event. */
  reconnected(): void {
    this.fired.clear();
  }

  /** The session has ended, and its watches with it. */
  clear(): void {
    this.reconnected();
    this.set.clear();
  }

  request(relativeZxid: number): SetWatches {
    const paths = (kind: Watched): string[] =>
      [...this.set.keys()]
        .filter((watchKey) => watchKey.startsWith(kind))
        .map((watchKey) => watchKey.slice(kind.length + 1));
    return {
      relativeZxid: BigInt(relativeZxid),
      dataWatches: paths("data"),
      existWatches: [],
      childWatches: paths("children"),
    };
  }
}
