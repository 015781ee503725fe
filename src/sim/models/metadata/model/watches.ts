import { configPath, type ModelConfig } from "./config.ts";
import type { SetWatches } from "./requests.ts";
import { parentPath, type Trigger, type Znodes } from "./znodes.ts";

type Mode = "once" | "persistent" | "recursive";
type Table = Map<string, Set<Mode>>;

/**
 * The model of one connection's watches. As in ZooKeeper, a persistent watch counts as a data watch and as a
 * child watch, and a recursive one only as a data watch.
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
    if (mode === "persistent") this.add("children", path, mode);
  }

  /**
   * @param type of checkWatches, from 1 to 5.
   * @returns whether there is such a watch. A one-time watch counts only if the client may read the znode.
   */
  check(path: string, type: number, removes: boolean, mayRead: boolean): boolean {
    const tables = [[this.children], [this.data]][type - 1] ?? [this.data, this.children];
    const selected = [["once"], ["once"], undefined, ["persistent"], ["recursive"]][type - 1];
    let isFound = false;
    for (const table of tables) {
      const modes = table.get(path) ?? new Set<Mode>();
      const matching = [...modes].filter((mode) => selected?.includes(mode) ?? true);
      isFound ||= matching.some((mode) => mayRead || mode !== "once");
      if (removes) for (const mode of matching) modes.delete(mode);
      if (modes.size === 0) table.delete(path);
    }
    return isFound;
  }

  /** Consumes the one-time watches that match. @returns whether any watch matched. */
  fire({ type, path }: Trigger): boolean {
    if (type === "childrenChanged") return consume(this.children, path);
    const tables = type === "deleted" ? [this.data, this.children] : [this.data];
    return tables.filter((table) => consume(table, path) || isCovered(table, path)).length > 0;
  }

  /** @returns the events that the client has missed, and may see. Their watches are not set. */
  restore(
    request: SetWatches,
    znodes: Znodes,
    { changedAt }: ModelConfig,
    mayRead: (path: string) => boolean,
  ): Omit<Trigger, "acl">[] {
    const missed: Omit<Trigger, "acl">[] = [];
    const restore = (kind: "data" | "children", path: string, type: Trigger["type"] | false): void => {
      if (type === false || !mayRead(path)) this.add(kind, path);
      else missed.push({ type, path });
    };
    for (const path of request.data) {
      const znode = znodes.get(path);
      const isNewConfig = path === configPath && changedAt >= Math.max(0, request.since);
      const isChanged = isNewConfig || (znode?.mzxid ?? 0) > request.since;
      restore("data", path, znode === undefined ? "deleted" : isChanged && "dataChanged");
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
