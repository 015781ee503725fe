import { type Task, wait } from "../base/task.ts";
import { type Metadata, MetadataFault } from "../io/metadata.ts";

/**
 * Creates the missing ancestors of a znode. A namespace that inherits its binding may not have a znode yet.
 */
export function* createParents(metadata: Metadata, path: string): Task<void> {
  const parent = path.slice(0, path.lastIndexOf("/"));
  if (parent === "") return;
  if (yield* tryCreate(metadata, parent)) return;
  yield* createParents(metadata, parent);
  yield* tryCreate(metadata, parent);
}

/** @returns false if the parent is missing. */
function* tryCreate(metadata: Metadata, path: string): Task<boolean> {
  try {
    yield* wait<string>((done) => metadata.create(path, new Uint8Array(0), "persistent", done));
    return true;
  } catch (fault) {
    if (!(fault instanceof MetadataFault)) throw fault;
    if (fault.code === "no-node") return false;
    if (fault.code === "node-exists") return true;
    throw fault;
  }
}
