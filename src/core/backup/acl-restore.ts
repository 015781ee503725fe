import { LogError } from "../base/errors.ts";
import { forEachInPool, type Task, withoutWaiting } from "../base/task.ts";
import { anyVersion, isMetadataFault } from "../io/metadata.ts";
import { retried } from "../io/metadata-retries.ts";
import type { LedgerStore } from "../ledger/metadata/ledger-store.ts";
import { restoreMarkerPath } from "../ledger/metadata/restore-marker.ts";
import { withoutDigests } from "../metadata/acl.ts";
import type { AclStore, VersionedAcl } from "../metadata/acl-store.ts";
import { permissions } from "../metadata/codes.ts";
import type { Acl, Id } from "../metadata/records.ts";
import type { BackupReader } from "./backup-reader.ts";
import { type AclStores, type ClusterItem, itemsInFlightMax } from "./cluster.ts";

const markerParent = `/${restoreMarkerPath.slice(0, restoreMarkerPath.lastIndexOf("/"))}`;

/**
 * Makes the stores create each znode with its ACL from the backup, so that it is never open. Until `restoreAcls`, the
 * ACL also admits the restorer, which has yet to complete the znode or to create its children.
 * @throws LogError bad-configuration if the servers lack a scheme.
 */
export function* createProtected(
  stores: AclStores,
  ledgers: LedgerStore,
  backup: BackupReader<ClusterItem>,
  restorer: Id,
): Task<void> {
  const byStore = new Map(
    [stores.ledgers, stores.streams].map((one) => [one, new Map<string, readonly Acl[]>()]),
  );
  // Most znodes share a few ACLs.
  const distinct = new Map<string, readonly Acl[]>();
  const note = (store: AclStore, path: string, acl: readonly Acl[]): void => {
    const key = JSON.stringify(acl);
    const widened = distinct.getOrInsertComputed(key, () => [
      ...acl,
      { perms: permissions.all, id: restorer },
    ]);
    byStore.get(store)?.set(path, widened);
  };
  yield* backup.forEachItem(
    withoutWaiting((item) => {
      if (item.type === "ledger" && item.acl !== undefined)
        note(stores.ledgers, ledgers.pathOf(BigInt(item.id)), item.acl);
      if (item.type !== "acls") return;
      for (const [path, acl] of item.znodes)
        note(stores[item.tree], item.tree === "ledgers" ? ledgers.root + path : path, acl);
    }),
  );
  yield* checkSchemes(
    stores.ledgers,
    `${ledgers.root}/${restoreMarkerPath}`,
    byStore.get(stores.ledgers)?.values() ?? [],
  );
  for (const [store, acls] of byStore) store.createWith((path) => acls.get(path));
}

/** Tries each scheme on the marker, which holds no secret, because a refused create does not name its cause. */
function* checkSchemes(store: AclStore, marker: string, acls: Iterable<readonly Acl[]>): Task<void> {
  const samples = new Map<Id["scheme"], Acl>();
  for (const acl of acls) for (const { id } of acl) samples.set(id.scheme, { perms: permissions.read, id });
  if (samples.size === 0) return;
  const { acl } = yield* retried<VersionedAcl>(store, (done) => store.getAcl(marker, done));
  yield* setAcl(store, marker, [...acl, ...samples.values()]);
}

/**
 * Gives the restored znodes their final ACLs. One that was open to everyone keeps the ACL with which it was created.
 * @param finish removes the restore's marker. The ACL of its parent is set afterwards, because it may forbid that.
 */
export function* restoreAcls(
  stores: AclStores,
  ledgers: LedgerStore,
  backup: BackupReader<ClusterItem>,
  finish: () => Task<void>,
): Task<void> {
  let last: readonly Acl[] | undefined;
  yield* backup.forEachItem(function* (item) {
    if (item.type === "ledger" && item.acl !== undefined)
      yield* setAcl(stores.ledgers, ledgers.pathOf(BigInt(item.id)), item.acl);
    if (item.type !== "acls") return;
    yield* forEachInPool(item.znodes, itemsInFlightMax, function* ([path, acl]) {
      if (item.tree === "streams") yield* setAcl(stores.streams, path, acl);
      else if (path === markerParent) last = acl;
      else yield* setAcl(stores.ledgers, ledgers.root + path, acl);
    });
    backup.directory.progress("copied", 0);
  }, itemsInFlightMax);
  yield* finish();
  if (last !== undefined) yield* setAcl(stores.ledgers, ledgers.root + markerParent, last);
}

/** A znode that is not restored, such as a lock or a registration, is skipped. */
function* setAcl(store: AclStore, path: string, acl: readonly Acl[]): Task<void> {
  try {
    yield* retried<void>(store, (done) => store.setAcl(path, { acl, version: anyVersion }, done));
  } catch (error) {
    if (isMetadataFault(error, "no-node")) return;
    if (isMetadataFault(error, "not-authorised") && (yield* isAlreadySet(store, path, acl))) return;
    if (!isMetadataFault(error, "refused")) throw error;
    const schemes = [...new Set(acl.map(({ id }) => id.scheme))].join(", ");
    throw new LogError(
      "bad-configuration",
      `the metadata servers refuse the ACL of ${path}: enable its schemes (${schemes}) and repeat the restore, or specify --unprotected`,
      { cause: error },
    );
  }
}

/** An earlier attempt may have set an ACL that no longer lets this client change it, or even read it. */
function* isAlreadySet(store: AclStore, path: string, acl: readonly Acl[]): Task<boolean> {
  try {
    const found = yield* retried<VersionedAcl>(store, (done) => store.getAcl(path, done));
    return JSON.stringify(withoutDigests(found.acl)) === JSON.stringify(withoutDigests(acl));
  } catch (error) {
    if (isMetadataFault(error, "not-authorised")) return true;
    throw error;
  }
}
