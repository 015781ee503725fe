import type { LogEnd, TermRun } from "../../base/entry.ts";
import { type Done, runTask } from "../../base/task.ts";
import type { Disk } from "../../io/disk.ts";
import { rethrowBug } from "../../io/faults.ts";
import type { CorruptIndexes } from "../corruption.ts";
import type { Identity } from "../format/identity.ts";
import type { Meta } from "../format/meta.ts";
import { LogStore } from "../log-store.ts";
import { checkStoreOptions, type StoreOptions } from "../options.ts";
import type { StoreEvents } from "../store-types.ts";
import { closeOpened, openFault, openLog } from "./open-log.ts";

/** The state recovered from a directory. All of it is durable. */
export interface Recovered {
  /** Undefined if the directory was empty; `store.identity` is then its new identity. */
  readonly identity: Identity | undefined;
  readonly meta: Meta;
  readonly end: LogEnd;
  /** The log end before the first entry on disk. */
  readonly start: LogEnd;
  /** The last entry of the snapshot that the state was restored from. */
  readonly restored: LogEnd;
  /** Recovery read the log after this point. An earlier process verified the part before it. */
  readonly readFrom: LogEnd;
  /** The last entry that was replayed; -1 for none. */
  readonly replayed: number;
  readonly terms: TermRun[];
  /** Bytes truncated from a torn tail. */
  readonly tornBytes: number;
  readonly corruptIndexes: readonly CorruptIndexes[];
}

export interface Opened {
  readonly store: LogStore;
  readonly recovered: Recovered;
}

/** Opens or creates a log directory, and recovers its content. */
export function openStore(
  disk: Disk,
  options: StoreOptions,
  newIdentity: () => Identity,
  events: StoreEvents,
  done: Done<Opened>,
): void {
  checkStoreOptions(options);
  let store: LogStore | undefined;
  // A truncation made by recovery is mirrored to the second slot in the background, which may fail before the
  // store exists.
  let earlyError: Error | undefined;
  const metaFailed = (error: Error, operation: string): void => {
    earlyError ??= error;
    store?.fail(error, operation);
  };
  runTask(openLog(disk, options, newIdentity, metaFailed, events), (error, opened) => {
    if (error !== undefined || opened === undefined) return done(openFault(error), undefined as never);
    if (earlyError !== undefined) {
      const failed = openFault(earlyError);
      return runTask(closeOpened(opened), (closeError) => {
        rethrowBug(closeError);
        done(failed, undefined as never);
      });
    }
    store = new LogStore(opened, options, events);
    const { scan, meta, files, created, replayed } = opened;
    done(undefined, {
      store,
      recovered: {
        identity: created ? undefined : files.identity,
        meta: meta.record.meta,
        end: scan.end,
        start: files.start.end,
        restored: opened.restored,
        readFrom: opened.readFrom,
        replayed,
        terms: scan.terms,
        tornBytes: scan.tornBytes,
        corruptIndexes: scan.corruptRanges.ranges,
      },
    });
  });
}
