import { LogError } from "../base/errors.ts";
import { forEachInPool, type Task } from "../base/task.ts";
import { anyVersion, isMetadataFault } from "../io/metadata.ts";
import { retried } from "../io/metadata-retries.ts";
import type { LedgerStore } from "../ledger/metadata/ledger-store.ts";
import { restoreMarkerPath } from "../ledger/metadata/restore-marker.ts";
import { withoutDigests } from "../metadata/acl.ts";
import type { AclStore, VersionedAcl } from "../metadata/acl-store.ts";
import type { Acl } from "../metadata/records.ts";
import type { BackupReader } from "./backup-reader.ts";
import { type AclStores, type ClusterItem, itemsInFlightMax } from "./cluster.ts";

const markerParent = `/${restoreMarkerPath.slice(0, restoreMarkerPath.lastIndexOf("/"))}`;

/**
 * Gives the restored znodes their ACLs. One that was open to everyone keeps the ACL with which it was created.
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
