import { unreachable } from "../../base/assert.ts";
import { parentOf } from "../path.ts";
import type { Session } from "../session.ts";
import type { State } from "../snapshot.ts";
import { Tree } from "../tree.ts";
import type { ApacheSnapshot } from "./apache-snapshot.ts";
import type { LoggedChange, LoggedCreate, LoggedTransaction } from "./apache-transaction.ts";
import { corrupt } from "./input.ts";
import { apachePassword } from "./session-password.ts";
import { epochOf, follows, startOfEpoch, zxidText } from "./zxid.ts";

/**
 * Applies ZooKeeper's log to its fuzzy snapshot.
 *
 * The snapshot may already have the effect of a transaction, or of later ones. So a change overwrites what it
 * finds, and is skipped if its znode is missing: a later transaction deletes that znode. The tree is exact once
 * the replay has passed the end of the snapshot.
 */
export class TransactionReplay {
  readonly tree: Tree;
  /** The last transaction that was applied, or that the snapshot covers. */
  zxid: number;
  transactions = 0;
  /** What ZooKeeper recorded as the digest of the present tree, if anything. */
  digest: bigint | undefined;
  private readonly snapshot: ApacheSnapshot;
  private readonly snapshotZxid: number;
  /** The last zxid applied in each epoch. */
  private readonly epochEnds = new Map<number, number>();

  /** @param zxid the one in the snapshot's name. */
  constructor(snapshot: ApacheSnapshot, zxid: number) {
    this.snapshot = snapshot;
    this.tree = snapshot.tree;
    this.snapshotZxid = zxid;
    this.zxid = zxid;
    this.digest = snapshot.digest?.zxid === zxid ? snapshot.digest.value : undefined;
  }

  /** Whether the transaction is in the snapshot or was applied. A follower may log a transaction twice. */
  includes(zxid: number): boolean {
    return zxid <= this.snapshotZxid || zxid <= (this.epochEnds.get(epochOf(zxid)) ?? -1);
  }

  /** @throws LogError damaged if transactions before this one are missing. */
  checkNoGapBefore(zxid: number): void {
    if (!this.includes(zxid) && !follows(zxid, this.zxid))
      throw corrupt(`the log has a gap: transaction ${zxidText(this.zxid)} is followed by ${zxidText(zxid)}`);
  }

  apply(transaction: LoggedTransaction): void {
    const { zxid, changes, digest } = transaction;
    if (this.includes(zxid)) return;
    this.checkNoGapBefore(zxid);
    for (const change of changes) this.change(change, transaction);
    this.zxid = zxid;
    this.epochEnds.set(epochOf(zxid), zxid);
    this.transactions += 1;
    if (digest !== undefined || changes.length > 0) this.digest = digest;
  }

  /** @throws LogError damaged if the snapshot shows that the log went on. */
  checkComplete(): void {
    const { reachedZxid, withoutAcl } = this.snapshot;
    const logEnd = `the log ends at ${zxidText(this.zxid)}`;
    if (reachedZxid > this.zxid && reachedZxid !== startOfEpoch(epochOf(reachedZxid)))
      throw corrupt(`${logEnd}, but the snapshot has changes up to ${zxidText(reachedZxid)}`);
    const [path] = withoutAcl;
    if (path !== undefined)
      throw corrupt(`${logEnd}, and neither it nor the snapshot has the ACL of ${path}`);
    if (this.tree.get("/") === undefined || this.tree.descendantCount("/") !== this.tree.size - 1)
      throw corrupt(`${logEnd}, and leaves znodes without a parent`);
  }

  /**
   * Turns the result into this server's state. No transaction may be applied afterwards.
   * @param epoch the last epoch that the server joined. Its clients may have seen the start of that epoch.
   */
  finish(epoch: number): State {
    const { tree } = this;
    const sessions = new Map<bigint, Session>();
    for (const [id, timeoutMs] of this.snapshot.sessions) {
      const detached = { origin: 0, attachment: 0, sequence: 0, heardIndex: 0 };
      sessions.set(id, { id, password: apachePassword(id), timeoutMs, ...detached });
    }
    // ZooKeeper also deletes these when it starts.
    for (const owner of [...tree.owners()])
      if (!sessions.has(owner))
        for (const path of [...tree.ephemeralsOf(owner)]) this.delete(path, this.zxid);
    for (const [path, znode] of Tree.fresh().entries()) {
      const former = tree.get(path);
      if (former === undefined) tree.put(path, znode);
      // The configuration lists the former servers, so only its ACL is kept.
      else if (path === "/zookeeper/config")
        tree.put(path, { ...znode, acl: former.acl, aversion: former.aversion });
    }
    return { tree, sessions, skipped: [], zxid: Math.max(this.zxid, startOfEpoch(epoch)), index: 0 };
  }

  private change(change: LoggedChange, transaction: LoggedTransaction): void {
    const { tree } = this;
    const { sessions, withoutAcl } = this.snapshot;
    const { session, zxid, time } = transaction;
    const znode = "path" in change ? tree.get(change.path) : undefined;
    switch (change.op) {
      case "create":
        return this.create(change, transaction);
      case "delete":
        return this.delete(change.path, zxid);
      case "setData": {
        const { path, data, version } = change;
        return znode && tree.put(path, { ...znode, data, version, mzxid: zxid, mtime: time });
      }
      case "setACL":
        withoutAcl.delete(change.path);
        return znode && tree.put(change.path, { ...znode, acl: change.acl, aversion: change.version });
      case "createSession":
        return void sessions.set(session, change.timeoutMs);
      case "closeSession":
        for (const path of [...change.paths, ...tree.ephemeralsOf(session)]) this.delete(path, zxid);
        return void sessions.delete(session);
      default:
        unreachable(change);
    }
  }

  private create(change: LoggedCreate, { zxid, time }: LoggedTransaction): void {
    const { path, data, acl, owner, container, ttl, parentCreated } = change;
    const { tree } = this;
    const parent = tree.get(parentOf(path));
    if (parent === undefined) return;
    // ZooKeeper's counter is signed, and never goes back.
    const created = parentCreated === -1 ? (parent.created + 1) | 0 : parentCreated;
    if (created > (parent.created | 0))
      tree.put(parentOf(path), { ...parent, created: created >>> 0, pzxid: zxid });
    const stat = { czxid: zxid, mzxid: zxid, pzxid: zxid, ctime: time, mtime: time, version: 0, aversion: 0 };
    tree.put(path, { data, acl, ...stat, created: 0, owner, container, ttl });
    this.snapshot.withoutAcl.delete(path);
  }

  private delete(path: string, zxid: number): void {
    const { tree } = this;
    const parent = tree.get(parentOf(path));
    if (parent !== undefined && zxid > parent.pzxid) tree.put(parentOf(path), { ...parent, pzxid: zxid });
    if (tree.get(path) !== undefined) tree.remove(path);
    this.snapshot.withoutAcl.delete(path);
  }
}
