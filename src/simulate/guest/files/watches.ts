import type { DirectoryNode } from "../../../sim/world/sim-directory.ts";

type Watched = { readonly node: DirectoryNode };

/** As in inotify(7). `ignored` ends a watch. */
type WatchEvent = "create" | "delete" | "move" | "modify" | "attribute" | "ignored";

export interface Watch {
  readonly inode: Watched;
  /** @param name an entry of the watched directory. Undefined for the watched file or directory itself. */
  notify(event: WatchEvent, name?: string): void;
}

/** The files and directories that a host's process watches. */
export class Watches {
  readonly all: Set<Watch> = new Set();
  private readonly onChange: () => void;

  /** @param onChange is called for every change, watched or not. */
  constructor(onChange: () => void) {
    this.onChange = onChange;
  }

  notify(inode: Watched, event: WatchEvent, name?: string): void {
    this.onChange();
    for (const watch of this.all) if (watch.inode === inode) watch.notify(event, name);
  }

  /** Also notifies the directories that contain it. */
  changed(inode: Watched, event: "modify" | "attribute"): void {
    for (const { inode: watched, notify } of this.all) {
      if (!("entries" in watched.node)) continue;
      for (const [name, node] of watched.node.entries) if (node === inode.node) notify(event, name);
    }
    this.notify(inode, event);
  }
}
