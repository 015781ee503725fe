import { type Task, wait } from "../../base/task.ts";
import { isMetadataFault, type Metadata, type MetadataOperation } from "../../io/metadata.ts";
import { createBelow, isIssued } from "./ledger-ids.ts";
import { ledgerPath } from "./ledger-path.ts";
import { znodeExists } from "./unless-missing.ts";

// Requests and entries identify a ledger by its id alone. If two ledgers had one id, the writer and the entries of the
// deleted one could replace entries of the other. So an id is used once.
//
// The counter shows which ids it has issued. Any other id has a permanent znode here: version 0 reserves the id, and
// version 1 records its use. A client that chooses an id reserves it and then reads the counter. A client that allocates
// one advances the counter and then reads the reservation. At least one of them sees the other.

const nothing: Uint8Array = new Uint8Array(0);

export const chosenIdsNode = "chosen-ids";

/** Apache's tools expect no other children of the cluster's root, and delete this directory when they format it. */
function recordOf(id: bigint): string {
  return `underreplication/${chosenIdsNode}/${ledgerPath("hierarchical", id)}-id`;
}

/**
 * Keeps the counter from issuing an id.
 * @returns the operation that records its use. It fails with `bad-version` if the id has been used before.
 */
export function* reserveId(metadata: Metadata, root: string, id: bigint): Task<MetadataOperation> {
  try {
    yield* createBelow(metadata, root, recordOf(id), nothing, "persistent");
  } catch (fault) {
    if (!isMetadataFault(fault, "node-exists")) throw fault;
  }
  return { type: "set", path: `${root}/${recordOf(id)}`, data: nothing, version: 0 };
}

/**
 * Keeps the id of a ledger that has existed from being chosen again. A refusal is ignored: servers that store nothing
 * more must still delete ledgers, and deleting needs no other permission.
 */
export function* recordUse(metadata: Metadata, root: string, id: bigint): Task<void> {
  try {
    if (yield* isIssued(metadata, root, id)) return;
    const use = yield* reserveId(metadata, root, id);
    yield* wait((done) => metadata.multi([use], done));
  } catch (fault) {
    const ignored = ["bad-version", "not-authorised", "refused"] as const;
    if (!ignored.some((code) => isMetadataFault(fault, code))) throw fault;
  }
}

export function isReserved(metadata: Metadata, root: string, id: bigint): Task<boolean> {
  return znodeExists(metadata, `${root}/${recordOf(id)}`);
}
