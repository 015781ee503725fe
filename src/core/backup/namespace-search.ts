import { LogError } from "../base/errors.ts";
import { forEachInPool, type Task } from "../base/task.ts";
import { currentStat } from "../io/current-metadata.ts";
import { isMetadataFault, type Metadata, type Znode } from "../io/metadata.ts";
import { retried } from "../io/metadata-retries.ts";
import { type Binding, decodeBinding } from "../stream/binding.ts";
import { partition } from "../stream/stream-name.ts";
import type { NamespaceRecord } from "./manifest.ts";

const visitsInFlightMax = 64;
/** The children by which the root of a bookie cluster is recognized. */
const ledgerRootNames = ["LAYOUT", "INSTANCEID"];

/** Both lists are sorted by path. */
export interface NamespaceSearch {
  readonly found: readonly NamespaceRecord[];
  /** The znodes that an ACL hides from this client. Each may be a namespace, or have some below it. */
  readonly hidden: readonly string[];
}

export function isWithin(path: string, ancestor: string): boolean {
  return path === ancestor || path.startsWith(ancestor === "/" ? "/" : `${ancestor}/`);
}

/**
 * No znode lists the namespaces, and the ledgers of Apache's writers do not name their stream, so this walks the tree.
 * It skips ledgers, and the metadata of each stream.
 * @param onStep may throw, to interrupt the search.
 */
export function* findNamespaces(metadata: Metadata, onStep: () => void): Task<NamespaceSearch> {
  const found: NamespaceRecord[] = [];
  const hidden: string[] = [];
  const pending = ["/"];
  function* visit(path: string): Task<void> {
    const { data, stat } = yield* retried<Znode>(metadata, (done) => metadata.get(path, done));
    const binding = bindingIn(data);
    if (binding !== undefined) found.push({ path, createdAtMs: stat.createdAt, binding });
    if (stat.childrenCount === 0) return;
    const names = yield* retried<readonly string[]>(metadata, (done) => metadata.children(path, done));
    if (binding === undefined && path !== "/" && ledgerRootNames.every((name) => names.includes(name)))
      return;
    for (const name of names) if (name !== partition) pending.push(`${path === "/" ? "" : path}/${name}`);
  }
  // The reads below then reflect every earlier change.
  yield* currentStat(metadata, "/");
  for (; pending.length > 0; onStep())
    yield* forEachInPool(pending.splice(-visitsInFlightMax), visitsInFlightMax, function* (path) {
      try {
        yield* visit(path);
      } catch (error) {
        if (isMetadataFault(error, "not-authorised")) hidden.push(path);
        else if (!isMetadataFault(error, "no-node")) throw error;
      }
    });
  return { found: found.sort((a, b) => (a.path < b.path ? -1 : 1)), hidden: hidden.sort() };
}

/** @returns undefined for any other data. */
function bindingIn(data: Uint8Array): Binding | undefined {
  try {
    return data.length === 0 ? undefined : decodeBinding(data);
  } catch (error) {
    if (error instanceof LogError) return undefined;
    throw error;
  }
}
