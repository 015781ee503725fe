import type { Watch, WatchEvent } from "../../../core/io/metadata.ts";
import { eventTypes } from "../../../core/metadata/codes.ts";
import type { SetWatches, WatcherEvent } from "../../../core/metadata/records.ts";

export type WatchList = Exclude<keyof SetWatches, "relativeZxid">;

/** For each type of event, its name and the watches that it fires. */
const fired = new Map<number, readonly [WatchEvent["type"], ...WatchList[]]>([
  [eventTypes.created, ["created", "existWatches"]],
  [eventTypes.dataChanged, ["data-changed", "dataWatches", "existWatches"]],
  [eventTypes.deleted, ["deleted", "dataWatches", "existWatches", "childWatches"]],
  [eventTypes.childrenChanged, ["children-changed", "childWatches"]],
]);

/** A client's record of its one-shot watches, which it registers again on each new connection. */
export class ClientWatches {
  private readonly lists: Record<WatchList, Map<string, Watch[]>> = {
    dataWatches: new Map(),
    existWatches: new Map(),
    childWatches: new Map(),
  };

  add(list: WatchList, path: string, watch: Watch | undefined): void {
    if (watch !== undefined) this.lists[list].set(path, [...(this.lists[list].get(path) ?? []), watch]);
  }

  fire(event: WatcherEvent): void {
    const [type, ...lists] = fired.get(event.type) ?? [];
    const path = event.path ?? "";
    if (type === undefined) return;
    for (const watch of lists.flatMap((list) => this.take(list, path))) watch({ type, path });
  }

  endAll(): void {
    const all = Object.values(this.lists).flatMap((list) => [...list]);
    for (const list of Object.values(this.lists)) list.clear();
    for (const [path, watches] of all) for (const watch of watches) watch({ type: "session-ended", path });
  }

  request(lastZxid: number): SetWatches {
    const { dataWatches, existWatches, childWatches } = this.lists;
    return {
      relativeZxid: BigInt(lastZxid),
      dataWatches: [...dataWatches.keys()],
      existWatches: [...existWatches.keys()],
      childWatches: [...childWatches.keys()],
    };
  }

  private take(list: WatchList, path: string): readonly Watch[] {
    const watches = this.lists[list].get(path) ?? [];
    this.lists[list].delete(path);
    return watches;
  }
}
