import type { Micros } from "../../../core/base/units.ts";
import { parentOf } from "../../../core/metadata/path.ts";
import type { Tree } from "../../../core/metadata/tree.ts";
import type { ZnodeView } from "../../../core/metadata/znode.ts";

interface Change {
  readonly zxid: number;
  readonly at: Micros;
  readonly path: string;
  readonly before: ZnodeView | undefined;
}

/** The znodes as some server has them. */
export interface ServerView {
  view(path: string): ZnodeView | undefined;
  childrenOf(path: string): Iterable<string>;
}

/** Remembers what the latest transactions have replaced, so that reads can be served as by a lagging follower. */
export class RecentChanges {
  private readonly tree: Tree;
  private readonly lag: Micros;
  private readonly latest = new Map<string, ZnodeView | undefined>();
  /** Oldest first. */
  private readonly changes: Change[] = [];

  constructor(tree: Tree, lag: Micros) {
    this.tree = tree;
    this.lag = lag;
    for (const [path] of tree.entries()) this.latest.set(path, tree.view(path));
  }

  /** Call after the transaction. */
  add(path: string, zxid: number, at: Micros): void {
    for (const changed of [path, parentOf(path)]) {
      this.changes.push({ zxid, at, path: changed, before: this.latest.get(changed) });
      this.latest.set(changed, this.tree.view(changed));
    }
  }

  /** The oldest state that a client may get after it has seen the transaction `seenZxid`. */
  oldestView(seenZxid: number, now: Micros): ServerView {
    const { tree, changes } = this;
    while ((changes[0]?.at ?? now) < now - this.lag) changes.shift();
    const unapplied = changes.filter(({ zxid }) => zxid > seenZxid);
    return {
      view: (path) => {
        const first = unapplied.find((change) => change.path === path);
        return first === undefined ? tree.view(path) : first.before;
      },
      childrenOf: (parent) => {
        const names = new Set(tree.childrenOf(parent));
        for (const { path, before } of unapplied.toReversed()) {
          if (path === parent || parentOf(path) !== parent) continue;
          const name = path.slice(path.lastIndexOf("/") + 1);
          if (before === undefined) names.delete(name);
          else names.add(name);
        }
        return names;
      },
    };
  }
}
