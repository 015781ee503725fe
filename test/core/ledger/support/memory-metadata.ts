import type { Done } from "#core/base/task";
import type { Clock } from "#core/io/clock";
import {
  type Metadata,
  MetadataFault,
  type MetadataFaultCode,
  type MetadataOperation,
  type MetadataResult,
  type NodeKind,
  type Watch,
  type WatchEvent,
  type Znode,
  type ZnodeStat,
} from "#core/io/metadata";

interface Node {
  data: Uint8Array;
  version: number;
  counter: number;
}

/** Znodes that several clients share. */
export class MemoryTree {
  readonly nodes = new Map<string, Node>([["", { data: new Uint8Array(0), version: 0, counter: 0 }]]);
  readonly watches = new Map<string, Set<Watch>>();
  /** Every write, in order. */
  readonly writes: string[] = [];
  /** This many of the next writes take effect, but their responses are lost. */
  answersToLose = 0;
  /** While true, no request is answered. */
  isSilent = false;

  text(path: string): string {
    return new TextDecoder().decode(this.nodes.get(path)?.data);
  }
}

/** The metadata port over an in-memory tree. It has no sessions, so ephemeral znodes never expire. */
export class MemoryMetadata implements Metadata {
  private readonly tree: MemoryTree;
  private readonly clock: Clock;

  constructor(tree: MemoryTree, clock: Clock) {
    this.tree = tree;
    this.clock = clock;
  }

  private answer<T>(done: Done<T>, run: () => T, isWrite = false): void {
    this.clock.soon(() => {
      if (this.tree.isSilent) return;
      let value: T;
      try {
        value = run();
      } catch (error) {
        return this.clock.soon(() => done(error as Error, undefined as never));
      }
      const isLost = isWrite && this.tree.answersToLose > 0;
      if (isLost) this.tree.answersToLose -= 1;
      const fault = isLost ? new MetadataFault("connection-lost", "") : undefined;
      this.clock.soon(() => done(fault, value));
    });
  }

  private tell(type: WatchEvent["type"], path: string): void {
    const key = `${type === "children-changed" ? "/" : ""}${path}`;
    const watches = this.tree.watches.get(key) ?? [];
    this.tree.watches.delete(key);
    for (const watch of watches) this.clock.soon(() => watch({ type, path }));
  }

  private watch(key: string, watch: Watch | undefined): void {
    if (watch === undefined) return;
    const watches = this.tree.watches.get(key) ?? new Set();
    this.tree.watches.set(key, watches.add(watch));
  }

  private node(path: string): Node {
    const node = this.tree.nodes.get(path);
    if (node === undefined) throw new MetadataFault("no-node", path);
    return node;
  }

  private names(path: string): string[] {
    const below = [...this.tree.nodes.keys()].filter((one) => one.startsWith(`${path}/`));
    return below
      .map((one) => one.slice(path.length + 1))
      .filter((name) => !name.includes("/"))
      .sort();
  }

  private stat(path: string): ZnodeStat {
    const { version, counter } = this.node(path);
    return {
      version,
      childrenVersion: counter,
      childrenCount: this.names(path).length,
      createdIn: 0n,
      modifiedIn: 0n,
      ephemeralOwner: 0n,
      createdAt: 0,
      modifiedAt: 0,
    };
  }

  private make(path: string, data: Uint8Array, kind: NodeKind): string {
    const parent = path.slice(0, path.lastIndexOf("/"));
    const above = this.node(parent);
    const whole = kind.endsWith("sequential") ? path + String(above.counter).padStart(10, "0") : path;
    if (this.tree.nodes.has(whole)) throw new MetadataFault("node-exists", whole);
    above.counter += 1;
    this.tree.nodes.set(whole, { data: data.slice(), version: 0, counter: 0 });
    this.tree.writes.push(`create ${whole}`);
    this.tell("created", whole);
    this.tell("children-changed", parent);
    return whole;
  }

  private change(path: string, version: number, code: MetadataFaultCode = "bad-version"): Node {
    const node = this.node(path);
    if (version !== -1 && version !== node.version) throw new MetadataFault(code, path);
    return node;
  }

  private put(path: string, data: Uint8Array, version: number): ZnodeStat {
    const node = this.change(path, version);
    node.data = data.slice();
    node.version += 1;
    this.tree.writes.push(`set ${path}`);
    this.tell("data-changed", path);
    return this.stat(path);
  }

  private drop(path: string, version: number): void {
    this.change(path, version);
    if (this.names(path).length > 0) throw new MetadataFault("not-empty", path);
    this.tree.nodes.delete(path);
    this.tree.writes.push(`remove ${path}`);
    this.tell("deleted", path);
    this.tell("children-changed", path.slice(0, path.lastIndexOf("/")));
  }

  create(path: string, data: Uint8Array, kind: NodeKind, done: Done<string>): void {
    this.answer(done, () => this.make(path, data, kind), true);
  }

  get(path: string, done: Done<Znode>, watch?: Watch): void {
    this.answer(done, () => {
      const { data } = this.node(path);
      this.watch(path, watch);
      return { data: data.slice(), stat: this.stat(path) };
    });
  }

  exists(path: string, done: Done<ZnodeStat | undefined>, watch?: Watch): void {
    this.answer(done, () => {
      this.watch(path, watch);
      return this.tree.nodes.has(path) ? this.stat(path) : undefined;
    });
  }

  children(path: string, done: Done<readonly string[]>, watch?: Watch): void {
    this.answer(done, () => {
      this.node(path);
      this.watch(`/${path}`, watch);
      return this.names(path);
    });
  }

  set(path: string, data: Uint8Array, version: number, done: Done<ZnodeStat>): void {
    this.answer(done, () => this.put(path, data, version), true);
  }

  remove(path: string, version: number, done: Done<void>): void {
    this.answer(done, () => this.drop(path, version), true);
  }

  multi(operations: readonly MetadataOperation[], done: Done<readonly MetadataResult[]>): void {
    this.answer(done, () =>
      operations.map((one): MetadataResult => {
        if (one.type === "create") return { type: "create", path: this.make(one.path, one.data, one.kind) };
        if (one.type === "set") return { type: "set", stat: this.put(one.path, one.data, one.version) };
        if (one.type === "remove") this.drop(one.path, one.version);
        else this.change(one.path, one.version);
        return { type: one.type };
      }),
    );
  }

  sync(_path: string, done: Done<void>): void {
    this.answer(done, () => undefined);
  }

  leaseUntil(): number {
    return Number.MAX_SAFE_INTEGER;
  }

  onSession(): () => void {
    return () => undefined;
  }

  close(done: Done<void>): void {
    this.answer(done, () => undefined);
  }
}
