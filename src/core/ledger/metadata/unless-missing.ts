import { type Call, type Task, wait } from "../../base/task.ts";
import { isMetadataFault } from "../../io/metadata.ts";

/** Awaits one call to the metadata. @returns undefined if the znode does not exist. */
export function* unlessMissing<T>(call: Call<T>): Task<T | undefined> {
  try {
    return yield* wait<T>(call);
  } catch (fault) {
    if (isMetadataFault(fault, "no-node")) return undefined;
    throw fault;
  }
}
