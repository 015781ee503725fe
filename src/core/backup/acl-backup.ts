import { forEachInPool, type Task } from "../base/task.ts";
import { isMetadataFault } from "../io/metadata.ts";
import { retried } from "../io/metadata-retries.ts";
import { chosenIdsNode } from "../ledger/metadata/chosen-ids.ts";
import type { AclStore, VersionedAcl } from "../metadata/acl-store.ts";
import { permissions } from "../metadata/codes.ts";
import type { Acl } from "../metadata/records.ts";
import { decodeSegment, segmentName } from "../stream/segment.ts";
import type { BackupWriter } from "./backup-writer.ts";
import type { AclItem, AclStores, ClusterItem } from "./cluster.ts";
import type { LedgerContents } from "./manifest.ts";

const visitsInFlightMax = 64;
const znodesPerItemMax = 1_000;
const ledgerNamePattern = /^L\d+$/;

/** An empty list stands for the ACL that allows everyone everything. */
type Restriction = readonly Acl[];

const grantsWorld = (acl: readonly Acl[], wanted: number): boolean =>
  acl.some(({ perms, id }) => id.scheme === "world" && (perms & wanted) === wanted);

/** Copies the ACLs of ledgers, streams and namespaces. Without stores, every znode counts as open. */
export class AclBackup {
  private readonly stores: AclStores | undefined;
  private readonly writer: BackupWriter<ClusterItem>;
  /** The znodes of the namespace that was read last. */
  private namespace = new Map<string, Restriction>();
  /** Most znodes share a few ACLs. */
  private readonly distinct = new Map<string, Restriction>();
  /** Undefined while every znode has been open to everyone. */
  private owners: readonly string[] | undefined;
  private needsLogin = false;
  private incomplete = 0;

  constructor(stores: AclStores | undefined, writer: BackupWriter<ClusterItem>) {
    this.stores = stores;
    this.writer = writer;
  }

  get summary(): Pick<LedgerContents, "isProtected" | "owners" | "acls"> {
    const { owners, needsLogin, incomplete } = this;
    return { isProtected: owners !== undefined, owners: owners ?? [], acls: { needsLogin, incomplete } };
  }

  /** @returns undefined if the ledger has been deleted. */
  *ofLedger(path: string): Task<Restriction | undefined> {
    return this.stores === undefined ? [] : (yield* this.read(this.stores.ledgers, path))?.acl;
  }

  /** Call it once the ledgers are copied, so that the parents of all of them exist. */
  *addRoot(root: string): Task<void> {
    const isWanted = (name: string): boolean => !ledgerNamePattern.test(name) && name !== chosenIdsNode;
    const found = yield* this.readTree(this.stores?.ledgers, root, isWanted);
    yield* this.write(
      "ledgers",
      [...found].map(([path, acl]) => [path.slice(root.length), acl]),
    );
  }

  /** Call it once the streams are listed, and before they are copied, so that it sees all that are copied. */
  *addNamespace(path: string): Task<void> {
    this.namespace = yield* this.readTree(this.stores?.streams, path, () => true);
    yield* this.write("streams", [...this.namespace]);
  }

  /** A segment that is newer than `addNamespace` gets the ACL of its parent. */
  addSegments(streamPath: string, segments: readonly string[]): Task<void> {
    const parent = `${streamPath}/ledgers`;
    const paths = segments.map((text) => `${parent}/${segmentName(decodeSegment(text))}`);
    const acl = this.namespace.get(parent) ?? [];
    return this.write(
      "streams",
      paths.filter((path) => !this.namespace.has(path)).map((path) => [path, acl]),
    );
  }

  private *write(tree: AclItem["tree"], all: AclItem["znodes"]): Task<void> {
    const restricted = all.filter(([, acl]) => acl.length > 0);
    for (let at = 0; at < restricted.length; at += znodesPerItemMax) {
      const znodes = restricted.slice(at, at + znodesPerItemMax);
      yield* this.writer.add({ type: "acls", tree, znodes, segments: [], files: [] });
    }
  }

  private *readTree(
    store: AclStore | undefined,
    root: string,
    isWanted: (name: string) => boolean,
  ): Task<Map<string, Restriction>> {
    const found = new Map<string, Restriction>();
    if (store === undefined) return found;
    const pending = [root];
    const backup = this;
    while (pending.length > 0)
      yield* forEachInPool(pending.splice(-visitsInFlightMax), visitsInFlightMax, function* (path) {
        const znode = yield* backup.read(store, path);
        if (znode !== undefined) found.set(path, znode.acl);
        if (znode === undefined || znode.childrenCount === 0) return;
        const names = yield* backup.ifReadable(
          retried<readonly string[]>(store, (done) => store.children(path, done)),
        );
        for (const name of names ?? []) if (isWanted(name)) pending.push(`${path}/${name}`);
      });
    return found;
  }

  private *read(store: AclStore, path: string): Task<VersionedAcl | undefined> {
    const reading = retried<VersionedAcl>(store, (done) => store.getAcl(path, done));
    // A ledger whose ACL cannot be read must not pass for deleted.
    const isLedger = ledgerNamePattern.test(path.slice(path.lastIndexOf("/") + 1));
    const found = yield* this.ifReadable(reading, isLedger && store === this.stores?.ledgers);
    return found && { ...found, acl: this.restrictionOf(found.acl) };
  }

  private *ifReadable<T>(reading: Task<T>, isRequired = false): Task<T | undefined> {
    try {
      return yield* reading;
    } catch (error) {
      if (isMetadataFault(error, "no-node")) return undefined;
      if (isRequired || !isMetadataFault(error, "not-authorised")) throw error;
      this.owners = [];
      this.incomplete += 1;
      return undefined;
    }
  }

  private restrictionOf(acl: readonly Acl[]): Restriction {
    const isOpen = acl.length === 0 || grantsWorld(acl, permissions.all);
    if (isOpen && acl.length <= 1) return [];
    // A server shows the hash of a password only to a client that may change the ACL.
    if (acl.some(({ id }) => id.scheme === "digest" && id.id?.endsWith(":x"))) this.incomplete += 1;
    if (!isOpen) this.noteOwners(acl);
    const key = JSON.stringify(acl);
    if (!this.distinct.has(key)) this.distinct.set(key, acl);
    return this.distinct.get(key) ?? acl;
  }

  private noteOwners(acl: readonly Acl[]): void {
    const logins = acl.filter(({ id }) => id.scheme === "sasl");
    const users = logins.filter(({ perms }) => perms === permissions.all).flatMap(({ id }) => id.id ?? []);
    this.owners = this.owners?.filter((user) => users.includes(user)) ?? users;
    this.needsLogin ||= logins.length > 0 && !grantsWorld(acl, permissions.read);
  }
}
