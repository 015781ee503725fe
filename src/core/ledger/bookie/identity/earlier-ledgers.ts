import type { Task } from "../../../base/task.ts";
import { isMetadataFault } from "../../../io/metadata.ts";
import { retried } from "../../../io/metadata-retries.ts";
import { counterIdMax } from "../../metadata/ledger-ids.ts";
import { ledgerPath } from "../../metadata/ledger-path.ts";
import type { LedgerStore } from "../../metadata/ledger-store.ts";

/** The name of a ledger's znode, or of one between it and the root. */
const idPart = /^(?:\d{2,4}|L\d+)$/;

/**
 * Bounds the ids of the ledgers that a cluster has had, including deleted ones. A new disk may replace one that had
 * fenced any of them, and a decommissioned bookie leaves no cookie to show that.
 * @returns an id from the counter; "none" if there were no ledgers; "any" if users have chosen higher ids.
 * @throws MetadataFault
 */
export function* boundOfEarlierLedgers(store: LedgerStore): Task<bigint | "none" | "any"> {
  try {
    const names = yield* childrenOf(store, "");
    const highest = yield* highestPath(store, names);
    if (highest === "" && !names.includes("idgen")) return "none";
    if (!names.includes("idgen") && !names.includes("idgen-long")) return "any";
    const next = yield* store.newId();
    if (next > counterIdMax) return "any";
    return isAfter(highest, ledgerPath(store.layout, next)) ? "any" : next;
  } catch (fault) {
    if (isMetadataFault(fault, "not-authorised") || isMetadataFault(fault, "no-node")) return "any";
    throw fault;
  }
}

/** The path of the highest id, or what its deletion has left of it; empty if there is none. */
function* highestPath(store: LedgerStore, topNames: readonly string[]): Task<string> {
  const parts: string[] = [];
  for (let names = topNames; ; names = yield* childrenOf(store, `/${parts.join("/")}`)) {
    const highest = names.reduce(
      (most, name) => (idPart.test(name) && isAfter(name, most) ? name : most),
      "",
    );
    if (highest !== "") parts.push(highest);
    if (highest === "" || highest.startsWith("L")) return parts.join("/");
  }
}

/** Orders paths as their ids. The paths of long ids have a longer first part. */
function isAfter(path: string, other: string): boolean {
  const [length, otherLength] = [path, other].map((one) => `${one}/`.indexOf("/")) as [number, number];
  return length === otherLength ? path > other : length > otherLength;
}

function childrenOf({ port, root }: LedgerStore, below: string): Task<readonly string[]> {
  return retried<readonly string[]>(port, (done) => port.children(root + below, done));
}
