import { DiskFault } from "../../core/io/disk.ts";
import type { Site } from "./decisions.ts";
import type { SimFile } from "./sim-file.ts";

export type DirectoryNode = SimDirectory | SimFile;

/** A change to directory entries that no directory sync has covered yet. */
interface Change {
  /** The disk's completion counter when the change completed. Infinity until then. */
  stamp: number;
  /** Directories whose sync it still waits for. */
  readonly waiting: Set<SimDirectory>;
  readonly remove:
    | { readonly directory: SimDirectory; readonly name: string; readonly file: SimFile }
    | undefined;
  /** Whether a sync of the new entry's directory alone makes that entry durable, as on Linux. */
  addsFirst?: boolean;
  add: { readonly directory: SimDirectory; readonly name: string; readonly file: SimFile } | undefined;
}

/**
 * The entries that processes see, and those that are durable. Directories themselves are durable immediately.
 */
export class SimDirectory {
  readonly entries: Map<string, DirectoryNode> = new Map();
  readonly durable: Map<string, SimFile> = new Map();
  syncCount = 0;
}

/** One disk's directory tree, and the ordered list of changes that a crash may undo. */
export class DirectoryTree {
  private root = new SimDirectory();
  /** The contents of the disk that this one replaced. */
  private former: SimDirectory | undefined;
  private changes: Change[] = [];

  /** @throws DiskFault missing if a path component is missing or is a file. */
  directory(path: string): SimDirectory {
    let at: DirectoryNode = this.root;
    for (const name of namesOf(path)) {
      const next: DirectoryNode | undefined = at.entries.get(name);
      if (!(next instanceof SimDirectory)) throw new DiskFault("missing", `no directory ${path}`);
      at = next;
    }
    return at;
  }

  make(path: string): void {
    let at: SimDirectory = this.root;
    for (const name of namesOf(path)) {
      const next = at.entries.getOrInsertComputed(name, () => new SimDirectory());
      if (!(next instanceof SimDirectory)) throw new DiskFault("exists", `a file is in the way of ${path}`);
      at = next;
    }
  }

  list(path: string): string[] {
    return [...this.directory(path).entries.keys()].sort((a, b) => (a < b ? -1 : a > b ? 1 : 0));
  }

  find(path: string): SimFile | undefined {
    const { parent, name } = split(path);
    const found = this.directory(parent).entries.get(name);
    return found instanceof SimDirectory ? undefined : found;
  }

  /** Unlike `find` and `directory`, it never throws. */
  lookUp(path: string): DirectoryNode | undefined {
    let at: DirectoryNode | undefined = this.root;
    for (const name of path.includes("/") ? namesOf(path) : [path])
      at = at instanceof SimDirectory ? at.entries.get(name) : undefined;
    return at;
  }

  create(path: string, file: SimFile): Change {
    const { parent, name } = split(path);
    const directory = this.directory(parent);
    if (directory.entries.has(name)) throw new DiskFault("exists", `${path} exists`);
    directory.entries.set(name, file);
    return this.changed([directory], undefined, { directory, name, file });
  }

  rename(from: string, to: string): Change {
    const source = split(from);
    const target = split(to);
    const fromDirectory = this.directory(source.parent);
    const toDirectory = this.directory(target.parent);
    const file = fromDirectory.entries.get(source.name);
    if (file === undefined || file instanceof SimDirectory) throw new DiskFault("missing", `no file ${from}`);
    if (toDirectory.entries.get(target.name) instanceof SimDirectory) {
      throw new DiskFault("exists", `a directory is in the way of ${to}`);
    }
    fromDirectory.entries.delete(source.name);
    toDirectory.entries.set(target.name, file);
    return this.changed(
      [fromDirectory, toDirectory],
      { directory: fromDirectory, name: source.name, file },
      { directory: toDirectory, name: target.name, file },
    );
  }

  remove(path: string): Change {
    const { parent, name } = split(path);
    const directory = this.directory(parent);
    const file = directory.entries.get(name);
    if (file === undefined || file instanceof SimDirectory) throw new DiskFault("missing", `no file ${path}`);
    directory.entries.delete(name);
    return this.changed([directory], { directory, name, file }, undefined);
  }

  /**
   * Puts a directory at a path, or removes the one that is there. This is durable immediately, and so are the
   * earlier changes that it depends on: those of the same name, and those inside a replaced directory.
   */
  setDirectory(path: string, directory: SimDirectory | undefined): void {
    const { parent, name } = split(path);
    const within = this.directory(parent);
    const replaced = within.entries.get(name);
    const affects = (entry: Change["add"]): boolean =>
      entry !== undefined &&
      (entry.directory === replaced || (entry.directory === within && entry.name === name));
    this.settle(({ add, remove }) => affects(add) || affects(remove));
    within.durable.delete(name);
    if (directory === undefined) within.entries.delete(name);
    else within.entries.set(name, directory);
  }

  /** Like `setDirectory`, for both paths. */
  renameDirectory(from: string, to: string): void {
    this.setDirectory(to, this.directory(from));
    this.removeRecursively(from);
  }

  /** A directory sync has completed. It was submitted when the disk's completion counter was `mark`. */
  synced(directory: SimDirectory, mark: number): void {
    directory.syncCount += 1;
    const left: Change[] = [];
    for (const change of this.changes) {
      if (change.stamp <= mark) {
        change.waiting.delete(directory);
        if (change.addsFirst === true && change.add?.directory === directory) {
          directory.durable.set(change.add.name, change.add.file);
          change.add = undefined;
        }
      }
      if (change.waiting.size === 0) makeDurable(change);
      else left.push(change);
    }
    this.changes = left;
  }

  /** The process was killed: what it changed stays visible, and the next sync covers it. */
  onProcessExit(): void {
    for (const change of this.changes) if (change.stamp === Number.POSITIVE_INFINITY) change.stamp = 0;
  }

  /** Undoes each unsynced change, unless `survive` decides to keep it. */
  powerLoss(survive: Site, nextKey: () => number, probability: number): void {
    for (const change of this.changes) if (survive.occurs(nextKey(), probability)) makeDurable(change);
    this.changes = [];
    restore(this.root);
  }

  /** Whether any directory entry refers to this file. */
  names(file: SimFile): boolean {
    const within = (directory: SimDirectory): boolean => {
      for (const node of directory.entries.values())
        if (node === file || (node instanceof SimDirectory && within(node))) return true;
      return false;
    };
    return within(this.root);
  }

  /** Every linked file, in a fixed order. */
  files(): SimFile[] {
    const found: SimFile[] = [];
    const walk = (directory: SimDirectory): void => {
      for (const node of directory.entries.values()) {
        if (node instanceof SimDirectory) walk(node);
        else found.push(node);
      }
    };
    walk(this.root);
    return found;
  }

  /** Replaces the disk with an empty one. */
  wipe(): void {
    this.changes = [];
    this.former = this.root;
    this.root = new SimDirectory();
  }

  /** Swaps this disk with the one that it replaced. @returns whether there is such a disk. */
  mountFormer(): boolean {
    const { former, root } = this;
    if (former === undefined) return false;
    this.changes = [];
    this.former = root;
    this.root = former;
    return true;
  }

  /**
   * Replaces this disk with another machine's present or former disk. Both machines are off.
   * @returns whether there is such a disk.
   */
  takeFrom(other: DirectoryTree, which: "present" | "former"): boolean {
    const moved = which === "present" ? other.root : other.former;
    if (moved === undefined) return false;
    if (which === "present") other.root = new SimDirectory();
    else other.former = undefined;
    this.changes = [];
    this.former = this.root;
    this.root = moved;
    return true;
  }

  removeRecursively(path: string): void {
    const { parent, name } = split(path);
    this.directory(parent).entries.delete(name);
  }

  /** Makes the selected changes durable, and every earlier change of the same entries. */
  private settle(selected: (change: Change) => boolean): void {
    if (!this.changes.some(selected)) return;
    const names = new Map<SimDirectory, Set<string>>();
    const settled = new Set<Change>();
    for (const change of [...this.changes].reverse()) {
      const entries = [change.add, change.remove].filter((entry) => entry !== undefined);
      if (!selected(change) && !entries.some(({ directory, name }) => names.get(directory)?.has(name)))
        continue;
      settled.add(change);
      for (const { directory, name } of entries)
        names.set(directory, (names.get(directory) ?? new Set()).add(name));
    }
    for (const change of this.changes) if (settled.has(change)) makeDurable(change);
    this.changes = this.changes.filter((change) => !settled.has(change));
  }

  private changed(waiting: SimDirectory[], remove: Change["remove"], add: Change["add"]): Change {
    const change: Change = { stamp: Number.POSITIVE_INFINITY, waiting: new Set(waiting), remove, add };
    this.changes.push(change);
    return change;
  }
}

function makeDurable({ remove, add }: Change): void {
  // A change may become durable without earlier ones, so remove the entry only if it refers to this file.
  if (remove !== undefined && remove.directory.durable.get(remove.name) === remove.file) {
    remove.directory.durable.delete(remove.name);
  }
  if (add !== undefined) add.directory.durable.set(add.name, add.file);
}

function restore(directory: SimDirectory): void {
  for (const [name, node] of directory.entries) {
    if (node instanceof SimDirectory) restore(node);
    else directory.entries.delete(name);
  }
  for (const [name, file] of directory.durable) directory.entries.set(name, file);
}

function namesOf(path: string): string[] {
  return path.split("/").filter((name) => name !== "" && name !== ".");
}

function split(path: string): { readonly parent: string; readonly name: string } {
  const names = namesOf(path);
  const name = names.pop();
  if (name === undefined) throw new DiskFault("missing", "the root is not a file");
  return { parent: names.join("/"), name };
}
