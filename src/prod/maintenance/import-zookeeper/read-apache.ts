import { setImmediate as nextTurn } from "node:timers/promises";
import { LogError } from "../../../core/base/errors.ts";
import { parseLog } from "../../../core/metadata/import/apache-log.ts";
import { emptySnapshot, parseSnapshot } from "../../../core/metadata/import/apache-snapshot.ts";
import { digestsOf } from "../../../core/metadata/import/apache-znode.ts";
import { corrupt } from "../../../core/metadata/import/input.ts";
import { TransactionReplay } from "../../../core/metadata/import/replay.ts";
import { epochOf, follows, startOfEpoch, zxidText } from "../../../core/metadata/import/zxid.ts";
import type { State } from "../../../core/metadata/snapshot.ts";
import type { ApacheFile, ApacheFiles } from "./apache-files.ts";
import { type Progress, parseFile } from "./parse-file.ts";

export interface ReadOptions {
  /** The transaction logs may be missing. */
  readonly snapshotOnly: boolean;
  /** Without a snapshot, the logs are trusted to be the whole history. */
  readonly logsOnly?: boolean;
  /** A digest that differs is only a warning. */
  readonly ignoreDigest: boolean;
  /** A zxid that ZooKeeper reported. Nothing in the files shows that the newest log was deleted or truncated. */
  readonly reportedZxid?: number | undefined;
  readonly progress: Progress;
}

/** The state of a server of Apache ZooKeeper, and where it came from. */
export interface ApacheState {
  readonly state: State;
  /** Null if the logs hold the whole history. */
  readonly snapshot: string | null;
  /** The transactions after the snapshot. */
  readonly transactions: number;
  readonly lastZxid: number;
  /** The comparison with the digest that ZooKeeper recorded. */
  readonly digest: "matches" | "differs" | "absent";
  readonly warnings: readonly string[];
}

const znodesPerTurn = 10_000;

/** @throws LogError damaged unless the files hold the server's whole state; bad-configuration. */
export async function readApacheState(files: ApacheFiles, options: ReadOptions): Promise<ApacheState> {
  const { snapshotOnly, ignoreDigest, progress } = options;
  const warnings: string[] = [];
  if (files.logs.length === 0 && !snapshotOnly)
    throw new LogError(
      "bad-configuration",
      "there is no transaction log, so the changes after the last snapshot would be lost. " +
        "Set --from-log to the dataLogDir in zoo.cfg, or use --snapshot-only if there are no logs",
    );
  const { replay, snapshot } =
    files.snapshots.length === 0
      ? startWithoutSnapshot(files)
      : await loadSnapshot(files.snapshots, warnings, progress);
  const logEnd = await replayLogs(files.logs, replay, warnings, progress);
  const newest = files.snapshots.at(-1)?.zxid ?? 0;
  const ends = `the log ends at ${zxidText(logEnd)}, but there is a snapshot at ${zxidText(newest)}`;
  if (replay.zxid < newest && newest !== startOfEpoch(epochOf(newest)))
    throw corrupt(`${ends}, which is invalid`);
  // A follower that was sent a snapshot has no log for it. A standalone server always has.
  if (logEnd < (snapshot?.zxid ?? 0) && files.epoch === undefined && !snapshotOnly)
    throw corrupt(`${ends}. Check --from-log, or use --snapshot-only if there are no later logs`);
  replay.checkComplete();
  if (options.reportedZxid !== undefined) checkReached(options.reportedZxid, replay, files);
  const digest = await compareDigest(replay, progress);
  if (digest === "differs") {
    const text = `the tree at ${zxidText(replay.zxid)} does not match the digest that ZooKeeper recorded`;
    if (!ignoreDigest)
      throw corrupt(
        `${text}, so a file is missing or foreign. If ZooKeeper reported digest mismatches itself, use --ignore-digest`,
      );
    warnings.push(text);
  }
  const { transactions, zxid: lastZxid } = replay;
  // The zxids of a standalone server are consecutive. Between two epochs, only the digest reveals a gap.
  const isWhole = files.epoch === undefined ? lastZxid > 0 && epochOf(lastZxid) === 0 : digest === "matches";
  if (snapshot === undefined && !isWhole && options.logsOnly !== true)
    throw new LogError(
      "bad-configuration",
      "there are transaction logs but no snapshot, and nothing proves that the logs hold the whole history. " +
        "Check that --from is the dataDir in zoo.cfg, or use --logs-only if this server never wrote a snapshot",
    );
  const state = replay.finish(Math.max(files.epoch ?? 0, epochOf(newest)));
  return { state, snapshot: snapshot?.path ?? null, transactions, lastZxid, digest, warnings };
}

function checkReached(reported: number, replay: TransactionReplay, { epoch = 0 }: ApacheFiles): void {
  // After an election, ZooKeeper reports the start of the epoch, which is not a transaction.
  const isEpochStart = reported === startOfEpoch(epochOf(reported));
  if (isEpochStart ? epochOf(reported) <= epoch : replay.includes(reported)) return;
  throw corrupt(
    `ZooKeeper reported the zxid ${zxidText(reported)}, but the files lack it, and end at ${zxidText(replay.zxid)}. ` +
      "A transaction log is missing or truncated, or this server was behind",
  );
}

interface Start {
  readonly replay: TransactionReplay;
  readonly snapshot?: ApacheFile;
}

/** ZooKeeper 3.4 writes its first snapshot only after many transactions. */
function startWithoutSnapshot({ logs }: ApacheFiles): Start {
  const first = logs[0]?.zxid ?? 0;
  if (follows(first, 0)) return { replay: new TransactionReplay(emptySnapshot(), 0) };
  throw new LogError(
    "bad-configuration",
    `the transaction logs begin at ${zxidText(first)}, and there is no snapshot with the earlier changes. ` +
      "Set --from to the dataDir in zoo.cfg, and --from-log to its dataLogDir",
  );
}

/** Loads the newest valid snapshot. A server that was killed may have left an incomplete one. */
async function loadSnapshot(
  snapshots: readonly ApacheFile[],
  warnings: string[],
  progress: Progress,
): Promise<Start> {
  const problems: string[] = [];
  for (const snapshot of snapshots.toReversed()) {
    try {
      const replay = new TransactionReplay(
        await parseFile(snapshot, parseSnapshot(), progress),
        snapshot.zxid,
      );
      warnings.push(
        ...problems.map((problem) => `${problem}; an older snapshot and the log were used instead`),
      );
      return { replay, snapshot };
    } catch (error) {
      if (!(error instanceof LogError) || error.code !== "damaged") throw error;
      problems.push(error.message);
    }
  }
  throw corrupt(`no snapshot is valid: ${problems.join("; ")}`);
}

/** @returns the last zxid in the logs that were read; 0 if they have none. */
async function replayLogs(
  logs: readonly ApacheFile[],
  replay: TransactionReplay,
  warnings: string[],
  progress: Progress,
): Promise<number> {
  const first = logs.findLastIndex(({ zxid }) => zxid <= replay.zxid + 1);
  let last = 0;
  for (const log of logs.slice(Math.max(first, 0))) {
    // Even an empty file proves that the transactions before its name exist.
    replay.checkNoGapBefore(log.zxid);
    last = Math.max(last, log.zxid - 1);
    const parser = parseLog((transaction) => {
      replay.apply(transaction);
      last = Math.max(last, transaction.zxid);
    });
    const tornAt = await parseFile(log, parser, progress);
    if (tornAt !== undefined)
      warnings.push(
        `${log.path} ends with an incomplete record at offset ${tornAt}, as after a crash. It was ignored`,
      );
  }
  return last;
}

async function compareDigest(
  { tree, digest }: TransactionReplay,
  progress: Progress,
): Promise<ApacheState["digest"]> {
  if (digest === undefined) return "absent";
  const digests = digestsOf(tree);
  for (let done = 0; ; done++) {
    const step = digests.next();
    if (step.done === true) return step.value.includes(digest) ? "matches" : "differs";
    if (done % znodesPerTurn !== 0) continue;
    progress("verifying the digest", done, tree.size);
    await nextTurn();
  }
}
