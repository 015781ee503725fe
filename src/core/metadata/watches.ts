import { type Identity, permits } from "./acl.ts";
import { type EventType, eventTypes, permissions } from "./codes.ts";
import { parentOf } from "./path.ts";
import { serversPath } from "./server-list.ts";
import type { Change } from "./transaction.ts";

/** The owner of a watch: a connection. */
export interface Watcher {
  readonly identities: readonly Identity[];
  readonly attachment: { readonly session: bigint } | undefined;
  /** @param zxid of the change; -1 if it is unknown. */
  event(type: EventType, path: string, zxid: number): void;
}

/** Watch modes, as bits: a watcher may have several on one znode. */
export const watchModes = { once: 1, persistent: 2, recursive: 4, any: 7 } as const;

/** Watches of one kind, indexed by path, and by watcher for cleanup. */
class WatchTable {
  private readonly byPath = new Map<string, Map<Watcher, number>>();
  private readonly byWatcher = new Map<Watcher, Set<string>>();
  private recursive = 0;
  count = 0;
  bytes = 0;

  pathsOf(watcher: Watcher): readonly string[] {
    return [...(this.byWatcher.get(watcher) ?? [])];
  }

  /** Each watcher with each of its paths. */
  *entries(): Iterable<readonly [Watcher, string]> {
    for (const [watcher, paths] of this.byWatcher) for (const path of paths) yield [watcher, path];
  }

  /** The same pairs, grouped by path. */
  *entriesByPath(): Iterable<readonly [Watcher, string]> {
    for (const [path, watchers] of this.byPath) for (const watcher of watchers.keys()) yield [watcher, path];
  }

  get watcherCount(): number {
    return this.byWatcher.size;
  }

  get pathCount(): number {
    return this.byPath.size;
  }

  modesOf(path: string, watcher: Watcher): number {
    return this.byPath.get(path)?.get(watcher) ?? 0;
  }

  set(path: string, watcher: Watcher, modes: number): void {
    const before = this.modesOf(path, watcher);
    if (before === modes) return;
    this.recursive += bit(modes, watchModes.recursive) - bit(before, watchModes.recursive);
    if (modes === 0) {
      this.count -= 1;
      this.bytes -= memoryOf(path);
      removeFrom(this.byPath, path, watcher);
      const paths = this.byWatcher.get(watcher);
      paths?.delete(path);
      if (paths?.size === 0) this.byWatcher.delete(watcher);
      return;
    }
    if (before === 0) {
      this.count += 1;
      this.bytes += memoryOf(path);
    }
    const watchers = this.byPath.get(path) ?? new Map<Watcher, number>();
    if (watchers.size === 0) this.byPath.set(path, watchers);
    watchers.set(watcher, modes);
    const paths = this.byWatcher.get(watcher) ?? new Set<string>();
    if (paths.size === 0) this.byWatcher.set(watcher, paths);
    paths.add(path);
  }

  forget(watcher: Watcher): void {
    for (const path of this.pathsOf(watcher)) this.set(path, watcher, 0);
  }

  /**
   * Notifies the watchers of the path, and the recursive watchers of its ancestors. A watcher without read
   * permission gets no event, but its one-time watch is still consumed. The list of servers has no ancestors.
   * @returns the watchers whose watches matched.
   */
  fire(
    type: EventType,
    { path, acl }: Pick<Change, "path" | "acl">,
    zxid: number,
    except?: ReadonlySet<Watcher>,
  ): Set<Watcher> {
    const notified = new Set<Watcher>();
    const notify = (watcher: Watcher): void => {
      if (notified.has(watcher)) return;
      notified.add(watcher);
      if (except?.has(watcher) !== true && permits(acl, permissions.read, watcher.identities))
        watcher.event(type, path, zxid);
    };
    for (const [watcher, modes] of [...(this.byPath.get(path) ?? [])]) {
      this.set(path, watcher, modes & ~watchModes.once);
      if ((modes & ~watchModes.recursive) !== 0) notify(watcher);
    }
    if (this.recursive === 0 || path === serversPath) return notified;
    for (let above = path; ; above = parentOf(above)) {
      for (const [watcher, modes] of this.byPath.get(above) ?? [])
        if ((modes & watchModes.recursive) !== 0) notify(watcher);
      if (above === "/") return notified;
    }
  }
}

/** An upper bound: a string takes one or two bytes per code unit. */
function memoryOf(path: string): number {
  return 2 * path.length;
}

function bit(modes: number, mode: number): number {
  return (modes & mode) === 0 ? 0 : 1;
}

function removeFrom(byPath: Map<string, Map<Watcher, number>>, path: string, watcher: Watcher): void {
  const watchers = byPath.get(path);
  watchers?.delete(watcher);
  if (watchers?.size === 0) byPath.delete(path);
}

export type WatchKind = "data" | "children";

/** The watches of this server's clients, on znodes and on their children. */
export class Watches {
  private readonly tables = { data: new WatchTable(), children: new WatchTable() };

  get count(): number {
    return this.tables.data.count + this.tables.children.count;
  }

  /** The table that ZooKeeper's four-letter words report. It lacks only the one-time watches of children. */
  get ofData(): Pick<WatchTable, "count" | "watcherCount" | "pathCount" | "entries" | "entriesByPath"> {
    return this.tables.data;
  }

  /** The memory of their paths. */
  get bytes(): number {
    return this.tables.data.bytes + this.tables.children.bytes;
  }

  /** One watcher's share of `count` and `bytes`. */
  of(watcher: Watcher): { readonly count: number; readonly bytes: number } {
    const paths = this.tables.data.pathsOf(watcher).concat(this.tables.children.pathsOf(watcher));
    return { count: paths.length, bytes: paths.reduce((sum, path) => sum + memoryOf(path), 0) };
  }

  add(kind: WatchKind, path: string, watcher: Watcher, mode: number = watchModes.once): void {
    const table = this.tables[kind];
    table.set(path, watcher, table.modesOf(path, watcher) | mode);
  }

  /** A recursive watch reports each child itself, so it is not also a watch of children. */
  addPersistent(path: string, watcher: Watcher, mode: number): void {
    this.add("data", path, watcher, mode);
    if (mode !== watchModes.recursive) this.add("children", path, watcher, mode);
  }

  has(kind: WatchKind, path: string, watcher: Watcher, modes: number): boolean {
    return (this.tables[kind].modesOf(path, watcher) & modes) !== 0;
  }

  remove(kind: WatchKind, path: string, watcher: Watcher, modes: number): void {
    const table = this.tables[kind];
    table.set(path, watcher, table.modesOf(path, watcher) & ~modes);
  }

  forget(watcher: Watcher): void {
    this.tables.data.forget(watcher);
    this.tables.children.forget(watcher);
  }

  /** Sends one event to each watcher of the znode, then to the watchers of its parent. */
  changed(change: Change, zxid: number): void {
    const { data, children } = this.tables;
    if (this.count === 0) return;
    if (change.kind === "data") {
      data.fire(eventTypes.dataChanged, change, zxid);
      return;
    }
    if (change.kind === "created") data.fire(eventTypes.created, change, zxid);
    else children.fire(eventTypes.deleted, change, zxid, data.fire(eventTypes.deleted, change, zxid));
    children.fire(eventTypes.childrenChanged, { path: parentOf(change.path), acl: change.parentAcl }, zxid);
  }
}
