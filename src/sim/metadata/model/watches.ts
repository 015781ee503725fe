import type { SetWatches } from "./requests.ts";
import type { Trigger, Znodes } from "./znodes.ts";
import { parentPath } from "./znodes.ts";

type Mode = "once" | "persistent" | "recursive";
type Table = Map<string, Set<Mode>>;

/**
 * The model of one connection's watches. As in ZooKeeper 3.8, a persistent watch is a data watch and a child
 * watch, and removing either kind removes it in every mode.
 */
export class ModelWatches {
  readonly data: Table = new Map();
  readonly children: Table = new Map();

  get count(): number {
    return this.data.size + this.children.size;
  }

  get bytes(): number {
    return [...this.data.keys(), ...this.children.keys()].reduce((sum, path) => sum + 2 * path.length, 0);
  }

  add(kind: "data" | "children", path: string, mode: Mode = "once"): void {
    this[kind].set(path, (this[kind].get(path) ?? new Set<Mode>()).add(mode));
  }

  addLasting(path: string, mode: Mode): void {
    this.add("data", path, mode);
    this.add("children", path, mode);
  }

  /** Consumes the one-time watches that match. @returns whether any watch matched. */
  fire({ type, path }: Trigger): boolean {
    if (type === "childrenChanged") return consume(this.children, path);
    const tables = type === "deleted" ? [this.data, this.children] : [this.data];
    return tables.filter((table) => consume(table, path) || isCovered(table, path)).length > 0;
  }

  /** @returns the events that the client has missed. Their watches are not set. */
  restore(request: SetWatches, znodes: Znodes): Omit<Trigger, "acl">[] {
    const missed: Omit<Trigger, "acl">[] = [];
    const restore = (kind: "data" | "children", path: string, type: Trigger["type"] | false): void => {
      if (type === false) this.add(kind, path);
      else missed.push({ type, path });
    };
    for (const path of request.data) {
      const znode = znodes.get(path);
      restore("data", path, znode === undefined ? "deleted" : znode.mzxid > request.since && "dataChanged");
    }
    for (const path of request.exist) restore("data", path, znodes.has(path) && "created");
    for (const path of request.children) {
      const znode = znodes.get(path);
      restore(
        "children",
        path,
        znode === undefined ? "deleted" : znode.pzxid > request.since && "childrenChanged",
      );
    }
    if (request.op === "setWatches") return missed;
    for (const path of request.persistent) this.addLasting(path, "persistent");
    for (const path of request.recursive) this.addLasting(path, "recursive");
    return missed;
  }
}

function consume(table: Table, path: string): boolean {
  const modes = table.get(path);
  if (modes === undefined) return false;
  const matches = modes.delete("once") || modes.has("persistent");
  if (modes.size === 0) table.delete(path);
  return matches;
}

/** Whether the path or an ancestor has a recursive watch. */
function isCovered(table: Table, path: string): boolean {
  return table.get(path)?.has("recursive") === true || (path !== "/" && isCovered(table, parentPath(path)));
}
