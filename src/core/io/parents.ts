import { type Done, type Task, wait } from "../base/task.ts";
import { type Metadata, MetadataFault } from "./metadata.ts";

type Create = (path: string, done: Done<unknown>) => void;

/**
 * Creates the missing ancestors of a znode. It needs no permission on those that exist.
 * @param create by default creates an empty persistent znode.
 */
export function* createParents(
  metadata: Metadata,
  path: string,
  create: Create = (parent, done) => metadata.create(parent, new Uint8Array(0), "persistent", done),
): Task<void> {
  const parent = path.slice(0, path.lastIndexOf("/"));
  if (parent === "") return;
  if (yield* tryCreate(create, parent)) return;
  yield* createParents(metadata, parent, create);
  yield* tryCreate(create, parent);
}

/** @returns false if the parent is missing. */
function* tryCreate(create: Create, path: string): Task<boolean> {
  try {
    yield* wait((done) => create(path, done));
    return true;
  } catch (fault) {
    if (!(fault instanceof MetadataFault)) throw fault;
    if (fault.code === "no-node") return false;
    if (fault.code === "node-exists") return true;
    throw fault;
  }
}
