import { type Call, type Task, wait } from "../../base/task.ts";
import { isMetadataFault, type Metadata, type Znode, type ZnodeStat } from "../../io/metadata.ts";
import { withRetries } from "../../io/metadata-retries.ts";

/** Awaits one call to the metadata. @returns undefined if the znode does not exist. */
export function* unlessMissing<T>(call: Call<T>): Task<T | undefined> {
  try {
    return yield* wait<T>(call);
  } catch (fault) {
    if (isMetadataFault(fault, "no-node")) return undefined;
    throw fault;
  }
}

/** Needs no permission to read the znode, because only one that exists can deny access. */
export function* znodeExists(metadata: Metadata, path: string): Task<boolean> {
  try {
    return (yield* wait<ZnodeStat | undefined>((done) => metadata.exists(path, done))) !== undefined;
  } catch (fault) {
    if (isMetadataFault(fault, "not-authorised")) return true;
    throw fault;
  }
}

/** Reads a znode, and repeats that if the response is lost. @returns undefined if it does not exist. */
export function findZnode(metadata: Metadata, path: string): Task<Znode | undefined> {
  return withRetries(metadata, () => unlessMissing<Znode>((done) => metadata.get(path, done)));
}
