import { type Task, wait } from "../../base/task.ts";
import { anyVersion, type Metadata, type Znode, type ZnodeStat } from "../../io/metadata.ts";
import { isClosed } from "../client/context.ts";
import { ensureNode } from "../metadata/ledger-ids.ts";
import type { VersionedMetadata } from "../metadata/ledger-store.ts";
import { unlessMissing } from "../metadata/unless-missing.ts";

/** One line: `formatVersion createdIn zxid startedAtMs`. */
const recordPath = "underreplication/audit";

/** Every bookie whose cookie is no newer than `zxid` has its share up to `lastEntryId`. */
interface Verified {
  readonly zxid: bigint;
  readonly lastEntryId: number;
}

function publishedIn({
  data,
  stat,
}: Znode): { readonly zxid: bigint; readonly startedAtMs: number } | undefined {
  const form = /^1 (\d{1,20}) (\d{1,20}) (\d{1,15})$/;
  const [, createdIn, zxid = "0", startedAtMs] = form.exec(new TextDecoder().decode(data)) ?? [];
  // A copy of the metadata has other zxids.
  if (createdIn !== String(stat.createdIn) || BigInt(zxid) > stat.modifiedIn) return undefined;
  return { zxid: BigInt(zxid), startedAtMs: Number(startedAtMs) };
}

/** The zxid that the auditor has published; 0 if there is none. It only reads. */
export function* auditedUpTo(metadata: Metadata, root: string): Task<bigint> {
  const znode = yield* unlessMissing<Znode>((done) => metadata.get(`${root}/${recordPath}`, done));
  return (znode && publishedIn(znode)?.zxid) ?? 0n;
}

/**
 * What the audit has verified, so that it asks the bookies about an entry once. That stays true until a bookie starts
 * from another disk, which gives it a new cookie. Corrupt copies are repaired by their own bookie.
 *
 * The auditor keeps this per ledger in memory. For its successor it publishes one zxid: every ledger that was closed
 * and last changed by then has been verified.
 */
export class AuditRecord {
  private readonly metadata: Metadata;
  private readonly root: string;
  private readonly createdIn: bigint;
  private readonly ledgers = new Map<bigint, Verified>();
  private published = 0n;
  /** When the record was last empty, in milliseconds since the Unix epoch. */
  startedAtMs = 0;
  /** A ledger was verified that the published zxid does not cover. */
  private isAhead = false;

  private constructor(metadata: Metadata, root: string, createdIn: bigint) {
    this.metadata = metadata;
    this.root = root;
    this.createdIn = createdIn;
  }

  static *load(metadata: Metadata, root: string, nowMs: number): Task<AuditRecord> {
    yield* ensureNode(metadata, root, recordPath);
    const znode = yield* wait<Znode>((done) => metadata.get(`${root}/${recordPath}`, done));
    const record = new AuditRecord(metadata, root, znode.stat.createdIn);
    const found = publishedIn(znode);
    if (found === undefined) record.clear(nowMs);
    else [record.published, record.startedAtMs] = [found.zxid, found.startedAtMs];
    return record;
  }

  /** Has every entry verified again. */
  clear(nowMs: number): void {
    this.ledgers.clear();
    this.published = 0n;
    this.startedAtMs = nowMs;
    this.isAhead = true;
  }

  /** Whether the ledger is closed, and was verified. */
  isSettled(ledgerId: bigint): boolean {
    return this.ledgers.get(ledgerId)?.lastEntryId === Number.POSITIVE_INFINITY;
  }

  /** @returns the entry up to which the bookie with this cookie has its share: -1 for none, Infinity for all. */
  verifiedUpTo(ledgerId: bigint, { metadata, modifiedIn }: VersionedMetadata, cookieZxid: bigint): number {
    const verified = this.ledgers.get(ledgerId);
    // A recovery may have moved entries that were verified while the ledger was open to another bookie.
    if (verified !== undefined && isClosed(metadata) && !this.isSettled(ledgerId)) return -1;
    if (verified !== undefined) return cookieZxid <= verified.zxid ? verified.lastEntryId : -1;
    const isCovered =
      modifiedIn !== undefined && modifiedIn <= this.published && cookieZxid <= this.published;
    return isCovered && isClosed(metadata) ? Number.POSITIVE_INFINITY : -1;
  }

  /** @param zxid no cookie that the check did not know of is older. */
  note(ledgerId: bigint, zxid: bigint, lastEntryId: number): void {
    this.isAhead ||= lastEntryId === Number.POSITIVE_INFINITY;
    this.ledgers.set(ledgerId, { zxid, lastEntryId });
  }

  forget(ledgerId: bigint): void {
    this.ledgers.delete(ledgerId);
  }

  /** Forgets deleted ledgers. */
  retain(existing: ReadonlySet<bigint>): void {
    for (const ledgerId of this.ledgers.keys()) if (!existing.has(ledgerId)) this.ledgers.delete(ledgerId);
  }

  /** Call after a pass that began after `zxid` and has left no closed ledger unverified. */
  *publish(zxid: bigint): Task<void> {
    if (!this.isAhead) return;
    const data = new TextEncoder().encode(`1 ${this.createdIn} ${zxid} ${this.startedAtMs}`);
    yield* wait<ZnodeStat>((done) => this.metadata.set(`${this.root}/${recordPath}`, data, anyVersion, done));
    this.published = zxid;
    this.isAhead = false;
  }
}
