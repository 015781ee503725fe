import { type Task, wait } from "../base/task.ts";
import {
  anyVersion,
  isMetadataFault,
  type Metadata,
  MetadataFault,
  type MetadataOperation,
} from "../io/metadata.ts";
import { withRetries } from "../io/metadata-retries.ts";

const guardPrefix = "guard_";

/** Commits a transaction, unless the stream has been deleted since the change began. */
export type Commit = (operations: readonly MetadataOperation[]) => Task<void>;

/**
 * Changes a stream's znodes, and never those of a later stream of the same name. A transaction can check only names
 * and versions, and both repeat in a new stream:
 *
 * 1. A writer finds the segment list at version 6, and sends a transaction that is conditional on it.
 * 2. The transaction is delayed. The stream is deleted, created again, and written up to version 6.
 * 3. The transaction arrives, and its condition holds.
 *
 * So a change first creates an ephemeral *guard* in the stream, then verifies that this is the stream that it means, and
 * deletes the guard in its transaction. Any deletion of the stream in between, also Apache's, deletes the guard. A
 * permanent znode would be cheaper, but DistributedLog cannot rename a stream that has one.
 *
 * @param base the root znode of the stream's metadata.
 * @param id a zxid or a ledger id that no other stream of this name has, so that their guards have other names.
 * @param attempt verifies the stream by a current read, and may then commit. It is repeated as in `withRetries`.
 * @throws MetadataFault no-node if there is no such stream.
 */
export function* guardedChange<T>(
  metadata: Metadata,
  base: string,
  id: bigint,
  attempt: (commit: Commit, guard: string) => Task<T>,
): Task<T> {
  let guard: string | undefined;
  function* commit(path: string, operations: readonly MetadataOperation[]): Task<void> {
    try {
      yield* wait((done) =>
        metadata.multi([{ type: "remove", path, version: anyVersion }, ...operations], done),
      );
      guard = undefined;
    } catch (fault) {
      if (!isMetadataFault(fault, "no-node") || fault.path !== path) throw fault;
      // The guard was deleted with the stream or with its session. The next attempt finds out which.
      guard = undefined;
      throw new MetadataFault("connection-lost", base, -1, fault);
    }
  }
  try {
    return yield* withRetries(metadata, function* () {
      const prefix = `${base}/${guardPrefix}${id}_`;
      const path =
        guard ??
        (yield* wait<string>((done) =>
          metadata.create(prefix, new Uint8Array(0), "ephemeral-sequential", done),
        ));
      guard = path;
      return yield* attempt((operations) => commit(path, operations), path);
    });
  } finally {
    // If this fails, the guard expires with the session.
    if (guard !== undefined) metadata.remove(guard, anyVersion, () => undefined);
  }
}
