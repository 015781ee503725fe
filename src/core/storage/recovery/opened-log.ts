import type { LogEnd } from "../../base/entry.ts";
import type { BackfillFiles } from "../backfill-files.ts";
import type { Checkpoint } from "../checkpoint.ts";
import type { LogFiles } from "../log-files.ts";
import type { MetaFile } from "../meta-file.ts";
import type { SnapshotFiles } from "../snapshot-files.ts";
import type { Recovery } from "./recover-log.ts";

/** A recovered directory. Everything described here is durable. */
export interface OpenedLog extends Recovery {
  readonly files: LogFiles;
  readonly meta: MetaFile;
  /** The last committed entry that was replayed during recovery; -1 if there was none. */
  readonly replayed: number;
  /** The directory was empty and has been initialized. */
  readonly created: boolean;
  /** The segments that have an offset table file, valid or not. */
  readonly tabled: readonly number[];
  readonly snapshots: SnapshotFiles;
  readonly backfill: BackfillFiles;
  readonly checkpoint: Checkpoint;
  /** The end of the snapshot that the state was restored from; the end of an empty log if there was none. */
  readonly restored: LogEnd;
  /** Recovery read the log after this point. An earlier process verified the part before it. */
  readonly readFrom: LogEnd;
}
