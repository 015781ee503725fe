import type { Event } from "node-zookeeper-client";
import type { Watch, WatchEvent } from "../../../core/io/metadata.ts";
import { eventTypes } from "../../../core/metadata/codes.ts";
import type { Turns } from "../../platform/process/turn.ts";

const types = new Map<number, WatchEvent["type"]>([
  [eventTypes.created, "created"],
  [eventTypes.deleted, "deleted"],
  [eventTypes.dataChanged, "data-changed"],
  [eventTypes.childrenChanged, "children-changed"],
]);

export interface Watching {
  readonly path: string;
  readonly watch: Watch;
  /** The callback to pass to the library. */
  readonly watcher: (event: Event) => void;
}

/**
 * Pending watches. Each fires once, on a change or on session expiry, which the library does not report to
 * watchers.
 */
export class ZookeeperWatches {
  private readonly turns: Turns;
  private readonly open = new Set<Watching>();

  constructor(turns: Turns) {
    this.turns = turns;
  }

  add(path: string, watch: Watch | undefined): Watching | undefined {
    if (watch === undefined) return undefined;
    const watching: Watching = {
      path,
      watch,
      watcher: (event) => {
        this.turns.enter();
        const type = types.get(event.getType());
        if (type !== undefined && this.open.delete(watching)) watch({ type, path });
      },
    };
    this.open.add(watching);
    return watching;
  }

  /** Removes a watch whose read failed. */
  drop(watching: Watching | undefined): void {
    if (watching !== undefined) this.open.delete(watching);
  }

  end(): void {
    const ended = [...this.open];
    this.open.clear();
    for (const { path, watch } of ended) watch({ type: "session-ended", path });
  }
}
