import { type Task, wait } from "../../../../core/base/task.ts";
import { asFault } from "../../../../core/io/faults.ts";
import { ledgerPath } from "../../../../core/ledger/metadata/ledger-path.ts";
import { openAcl } from "../../../../core/metadata/acl.ts";
import type { AclStore, VersionedAcl } from "../../../../core/metadata/acl-store.ts";
import { permissions } from "../../../../core/metadata/codes.ts";
import type { Acl } from "../../../../core/metadata/records.ts";
import { SimMetadata } from "../../metadata/sim-metadata.ts";
import type { StreamProcess, StreamRun } from "../../stream/stream-process.ts";
import { namespace } from "../../stream/stream-settings.ts";
import type { PlainLedger } from "./plain-ledgers.ts";

/** A znode that has been given an ACL, once. */
export interface ProtectedZnode {
  /** Below the root of the ledgers, or else absolute. */
  readonly path: string;
  readonly acl: readonly Acl[];
  isDeleted(): boolean;
}

/** Gives an ACL of its own to a ledger, a stream, the namespace or the root. It locks nobody out. */
export function* protectZnode(
  process: StreamProcess,
  ledgers: readonly PlainLedger[],
  all: ProtectedZnode[],
  attempted: Set<string>,
): Task<void> {
  const { run, metadata, store } = process;
  // The client of complete metadata servers sends no ACLs.
  if (!(metadata instanceof SimMetadata)) return;
  const { path, isDeleted } = process.pick([
    ...[namespace, ""].map((one) => ({ path: one, isDeleted: () => false })),
    ...ledgers.map((one) => ({
      path: ledgerPath("hierarchical", one.ledgerId),
      isDeleted: () => one.isDeleted,
    })),
    ...[...run.created].map((one) => ({ path: store.pathOf(one.name), isDeleted: () => one.isDeleted })),
  ]);
  if (attempted.has(path)) return;
  attempted.add(path);
  const acl = [
    ...openAcl,
    { perms: permissions.read, id: { scheme: "ip", id: `10.1.1.${attempted.size % 256}` } },
  ];
  try {
    yield* wait<void>((done) => metadata.setAcl(resolved(run.cluster.root, path), { acl, version: 0 }, done));
    all.push({ path, acl, isDeleted });
  } catch (error) {
    asFault(error);
  }
}

function resolved(root: string, path: string): string {
  if (path.startsWith("/")) return path;
  return path === "" ? root : `${root}/${path}`;
}

/** @returns a check that a restore creates a znode with its ACL, and does not add that later. */
export function checkCreatedAcls(
  { world }: StreamRun,
  root: string,
  expected: readonly ProtectedZnode[],
): (path: string, acl: readonly Acl[]) => void {
  const wanted = new Map(expected.map(({ path, acl }) => [resolved(root, path), acl]));
  return (path, acl) => {
    if (wanted.get(path)?.some((entry) => !acl.some(({ id }) => id.id === entry.id.id)))
      world.fail({
        checker: "restore-keeps-acls",
        kind: "safety",
        message: `${path} is created without its ACL`,
        explanation: "A ledger's znode holds its password, and the restore may be interrupted.",
      });
  };
}

/** Reads the ACLs from a restored cluster. */
export function* checkAcls(
  { world }: StreamRun,
  metadata: AclStore,
  root: string,
  expected: readonly ProtectedZnode[],
): Task<void> {
  for (const { path, acl } of expected) {
    const found = yield* wait<VersionedAcl>((done) => metadata.getAcl(resolved(root, path), done));
    const [wanted, actual] = [acl, found.acl].map((one) =>
      one.map(({ perms, id }) => `${id.id}:${perms}`).join(),
    );
    if (actual !== wanted)
      world.fail({
        checker: "restore-keeps-acls",
        kind: "safety",
        message: `${resolved(root, path)} is restored with the ACL ${actual}, not ${wanted}`,
        explanation: "Clients accept the restored cluster, so its restore must be complete.",
      });
  }
}
