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
export class WatchBook {
  private readonly client: string;
  private readonly order: WriteOrder;
  /** The zxid at which each watch was set. */
  private readonly set = new Map<string, number>();
  /** Watches that have fired, and whose znode the client has not read since. */
  private readonly told = new Map<string, number>();

  constructor(client: string, order: WriteOrder) {
    this.client = client;
    this.order = order;
  }

  add(what: string, zxid: number): void {
    this.set.set(what, zxid);
  }

  event({ type, path }: WatcherEvent): void {
    const what = watchOf(type === eventTypes.childrenChanged ? "children" : "data", path ?? "");
    const since = this.set.get(what);
    if (since === undefined)
      return this.order.fail(
        "watches-are-told-once",
        `${this.client} got an event for ${what}, which it does not watch`,
      );
    this.set.delete(what);
    this.told.set(what, since);
  }

  /**
   * The client got a response as of `zxid`. Every watch on something that changed up to then must already
   * have fired.
   */
  answered(zxid: number): void {
    for (const [what, since] of this.set) {
      const change = this.order.changeWithin(what, since, zxid);
      if (change !== undefined)
        this.order.fail(
          "watches-come-first",
          `${this.client} got a response as of transaction ${zxid}, but no event for transaction ${change}, which changed ${what}`,
        );
    }
  }

  /** @param changed the last transaction that changed what the client read. */
  looked(what: string, changed: number): void {
    const since = this.told.get(what);
    this.told.delete(what);
    if (since !== undefined && changed <= since)
      this.order.fail(
        "watches-are-told-once",
        `${this.client} got an event for ${what}, which has not changed`,
      );
  }

  /** After reconnecting, the client may be on a server that has not yet applied the last event. */
  moved(): void {
    this.told.clear();
  }

  /** The session has ended, and its watches with it. */
  clear(): void {
    this.moved();
    this.set.clear();
  }

  request(relativeZxid: number): SetWatches {
    const paths = (kind: Watched): string[] =>
      [...this.set.keys()].filter((what) => what.startsWith(kind)).map((what) => what.slice(kind.length + 1));
    return {
      relativeZxid: BigInt(relativeZxid),
      dataWatches: paths("data"),
      existWatches: [],
      childWatches: paths("children"),
    };
  }
}
