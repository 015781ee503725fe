import { type Micros, millisecond } from "../../../core/base/units.ts";
import type { WatchEvent } from "../../../core/io/metadata.ts";
import { type EventType, errors, eventTypes } from "../../../core/metadata/codes.ts";
import { Transaction } from "../../../core/metadata/transaction.ts";
import { Tree } from "../../../core/metadata/tree.ts";
import { type Watcher, Watches, type WatchKind } from "../../../core/metadata/watches.ts";
import type { Outcome, Write } from "../../../core/metadata/write.ts";
import type { ZnodeView } from "../../../core/metadata/znode.ts";
import { epoch, type World } from "../../world/world.ts";
import { RecentChanges, type ServerView } from "./recent-changes.ts";

/** The delays and faults that the ensemble's clients experience. */
export interface EnsembleFaults {
  /** One-way latency between a client and its server. */
  readonly latencyMin: Micros;
  readonly latencyMax: Micros;
  /** One request in this many breaks its connection, before or after it takes effect; 0 for none. */
  readonly breakEvery: number;
}

export const faultFreeEnsemble: EnsembleFaults = {
  latencyMin: 0.2 * millisecond,
  latencyMax: 2 * millisecond,
  breakEvery: 0,
};

interface Session {
  readonly id: bigint;
  readonly timeout: Micros;
  heardAt: Micros;
  readonly ended: () => void;
}

const eventNames = new Map<EventType, WatchEvent["type"]>([
  [eventTypes.created, "created"],
  [eventTypes.deleted, "deleted"],
  [eventTypes.dataChanged, "data-changed"],
  [eventTypes.childrenChanged, "children-changed"],
]);

const anonymous = [{ scheme: "ip", id: "10.0.0.1" }];

/** What checkers see of an ensemble: its committed znodes. */
export interface EnsembleView {
  readonly tree: Tree;
  view(path: string): ZnodeView | undefined;
  /** Calls back synchronously for each znode that is created, changed or deleted. */
  observe(changed: (path: string) => void): void;
}

/**
 * A ZooKeeper ensemble that never fails as a whole: our own server's znode tree, called directly.
 * `SimMetadata` injects the faults that clients see: lost responses, broken connections and expired sessions.
 */
export class SimEnsemble implements EnsembleView {
  readonly world: World;
  readonly faults: EnsembleFaults;
  readonly tree: Tree = Tree.fresh();
  private readonly watches = new Watches();
  private readonly observers: ((path: string) => void)[] = [];
  private readonly sessions = new Map<bigint, Session>();
  private recent: RecentChanges | undefined;
  private zxid = 0;
  private opened = 0n;

  constructor(world: World, faults: EnsembleFaults = faultFreeEnsemble) {
    this.world = world;
    this.faults = faults;
  }

  /** A backup: the persistent znodes as they are now, without sessions. @param keeps which paths to copy. */
  copy(keeps: (path: string) => boolean = () => true): SimEnsemble {
    const copy = new SimEnsemble(this.world, this.faults);
    copy.zxid = this.zxid;
    for (const [path, znode] of this.tree.entries())
      if (znode.owner === 0n && keeps(path)) copy.tree.put(path, znode);
    return copy;
  }

  /** Ends all sessions, and replaces the znodes with those of a backup. The zxid keeps rising. */
  restore(backup: SimEnsemble): void {
    for (const id of [...this.sessions.keys()]) this.end(id);
    const paths = new Set([this, backup].flatMap(({ tree }) => [...tree.entries()].map(([path]) => path)));
    for (const path of [...paths].sort().reverse()) {
      const znode = backup.tree.get(path);
      if (znode === undefined) this.tree.remove(path);
      else this.tree.put(path, znode);
      this.recent?.add(path, this.zxid, this.world.scheduler.now);
    }
    for (const changed of this.observers) for (const path of paths) changed(path);
  }

  /** As if other clients had written here until the zxid is beyond that of `other`. */
  passZxidOf(other: SimEnsemble): void {
    this.zxid = Math.max(this.zxid, other.zxid) + 1;
  }

  /** Opens a session. @param ended is called when it expires or is closed. */
  open(timeout: Micros, ended: () => void): bigint {
    this.opened += 1n;
    const session: Session = { id: this.opened, timeout, heardAt: this.world.scheduler.now, ended };
    this.sessions.set(session.id, session);
    this.zxid += 1;
    this.scheduleExpiry(session);
    return session.id;
  }

  /** Records a heartbeat. @returns false if the session has ended. */
  touch(id: bigint): boolean {
    const session = this.sessions.get(id);
    if (session !== undefined) session.heardAt = this.world.scheduler.now;
    return session !== undefined;
  }

  private scheduleExpiry(session: Session): void {
    this.world.scheduler.call(session.heardAt + session.timeout, () => {
      if (this.sessions.get(session.id) !== session) return;
      if (this.world.scheduler.now - session.heardAt >= session.timeout) this.end(session.id);
      else this.scheduleExpiry(session);
    });
  }

  /** Ends a session and deletes its ephemeral znodes. */
  end(id: bigint): void {
    const session = this.sessions.get(id);
    if (session === undefined) return;
    this.sessions.delete(id);
    const transaction = this.begin(id);
    for (const path of [...this.tree.ephemeralsOf(id)].sort()) transaction.remove(path);
    this.notifyChanges(transaction);
    session.ended();
  }

  write(session: bigint, write: Write): Outcome {
    const transaction = this.begin(session);
    const outcome = transaction.run(write);
    // A new ACL triggers no watch, so it is not among the transaction's changes.
    if (write.op === "setACL" && write.path !== null && !isRefused(outcome))
      this.recent?.add(write.path, this.zxid, this.world.scheduler.now);
    this.notifyChanges(transaction);
    return outcome;
  }

  view(path: string): ZnodeView | undefined {
    return this.tree.view(path);
  }

  get lastZxid(): number {
    return this.zxid;
  }

  /** From now on, `viewAfter` lacks the transactions of this span. */
  lagBy(lag: Micros): void {
    this.recent = new RecentChanges(this.tree, lag);
  }

  /** What a server shows to a client that has seen the transaction `seenZxid`. */
  viewAfter(seenZxid: number): ServerView {
    return this.recent?.oldestView(seenZxid, this.world.scheduler.now) ?? this.tree;
  }

  watch(kind: WatchKind, path: string, onEvent: (event: WatchEvent["type"]) => void): Watcher {
    const watcher: Watcher = {
      identities: anonymous,
      attachment: undefined,
      event: (type) => onEvent(eventNames.get(type) ?? "data-changed"),
    };
    this.watches.add(kind, path, watcher);
    return watcher;
  }

  forget(watcher: Watcher): void {
    this.watches.forget(watcher);
  }

  private begin(session: bigint): Transaction {
    this.zxid += 1;
    const time = Math.floor((epoch + this.world.scheduler.now) / millisecond);
    return new Transaction(this.tree, { zxid: this.zxid, time, session, identities: anonymous });
  }

  observe(changed: (path: string) => void): void {
    this.observers.push(changed);
  }

  private notifyChanges({ changes }: Transaction): void {
    for (const { path } of changes) this.recent?.add(path, this.zxid, this.world.scheduler.now);
    for (const change of changes) this.watches.changed(change, this.zxid);
    for (const changed of this.observers) for (const { path } of changes) changed(path);
  }
}

export function isRefused({ err, parts = [] }: Outcome): boolean {
  return err !== errors.ok || parts.some((part) => part.err !== errors.ok);
}
