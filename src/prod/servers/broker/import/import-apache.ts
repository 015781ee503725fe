import { createHash } from "node:crypto";
import { mkdir } from "node:fs/promises";
import * as path from "node:path";
import { LegacyImport } from "../../../../core/broker/import/apache-import.ts";
import { decodeMessage } from "../../../../core/broker/protocol/message.ts";
import { BrokerState } from "../../../../core/broker/state/broker-state.ts";
import type { Turns } from "../../../platform/process/turn.ts";
import { readLegacyConfig } from "./apache-config-files.ts";
import { type ImportedFile, type Manifest, writeDurably, writeManifest } from "./apache-manifest.ts";
import { type CommitLogFile, CommitLogReader } from "./commit-log-files.ts";

export interface LegacyOptions {
  /** `storePathRootDir`. */
  readonly root: string;
  /** `storePathCommitLog`. */
  readonly commitLog: string;
  /** Next to the group's log. */
  readonly directory: string;
  /** Whether the group already has a log. */
  readonly hasGroupLog: boolean;
  readonly delayLevelsMs?: readonly number[];
  readonly retentionMs: number;
  readonly turns: Turns;
  readonly log: (level: "info" | "warn", text: string) => void;
}

const progressIntervalMs = 10_000;
/** The file with the group's initial state, prefixed with its SHA-256. */
export const stateName = "state";

/** Reads and hashes the files of a legacy commit log. @param onMessage is called for each message. */
export async function digestsOf(
  { log }: LegacyOptions,
  files: readonly CommitLogFile[],
  onMessage: (message: Uint8Array) => void,
): Promise<readonly ImportedFile[]> {
  const reader = new CommitLogReader(files, (warning) => log("warn", warning));
  const hashes = files.map(() => createHash("sha256"));
  const newest = files.map(() => 0);
  let loggedAt = performance.now();
  for await (const { file, messages } of reader.parts()) {
    const at = files.indexOf(file);
    for (const message of messages) {
      hashes[at]?.update(message);
      onMessage(message);
    }
    const last = messages.at(-1);
    if (last !== undefined) newest[at] = Math.max(newest[at] ?? 0, decodeMessage(last).storedAt);
    if (performance.now() - loggedAt < progressIntervalMs) continue;
    loggedAt = performance.now();
    log("info", `importing ${file.file}, file ${at + 1} of ${files.length}`);
  }
  return files.map(({ start, bytes, isDledger }, at) => ({
    start,
    bytes,
    isDledger,
    digest: hashes[at]?.digest("hex") ?? "",
    newestAt: newest[at] ?? 0,
  }));
}

/**
 * Scans a legacy commit log and saves the state that the broker group needs, so that the scan happens only
 * once.
 */
export async function importLegacyLog(
  options: LegacyOptions,
  all: readonly CommitLogFile[],
): Promise<Manifest> {
  const { root, directory, commitLog, log } = options;
  const warn = (text: string): void => log("warn", text);
  const config = readLegacyConfig(path.join(root, "config"), warn);
  const inheritance = new LegacyImport(options.delayLevelsMs);
  let count = 0;
  log("info", `reading the old commit log in ${commitLog}: ${all.length} files`);
  const read = await digestsOf(options, all, (message) => {
    inheritance.add(message);
    count += 1;
  });
  // A master preallocates its next file.
  const files = read.slice(0, read.findLastIndex(({ newestAt }) => newestAt > 0) + 1);
  const last = files.at(-1);
  const inherited = inheritance.finish(config);
  const state = new BrokerState((last?.start ?? 0) + (last?.bytes ?? 0));
  state.importLegacy(inherited);
  const parts = [...{ [Symbol.iterator]: () => state.snapshot() }];
  const hash = createHash("sha256");
  for (const part of parts) hash.update(part);
  const image = hash.digest();
  await mkdir(directory, { recursive: true, mode: 0o700 });
  await writeDurably(directory, stateName, [image, ...parts]);
  const digest = createHash("sha256").update(image);
  for (const file of files) digest.update(file.digest);
  const manifest: Manifest = {
    version: 1,
    digest: digest.digest("hex"),
    files,
    keptFrom: files[0]?.start ?? 0,
    groups: config.groupSettings,
  };
  await writeManifest(directory, manifest);
  const { topics, delayed, givenBack, undecided } = inherited;
  log(
    "info",
    `imported ${count} messages of ${topics.length} topics from ${commitLog}; ${delayed.length} are delayed`,
  );
  for (const [topic, count] of givenBack)
    warn(
      `${count} messages that gRPC consumers had returned for retry are in ${topic}: they will not be redelivered, but mqadmin consumeMessage shows them`,
    );
  if (undecided > 0)
    warn(`skipped ${undecided} messages of transactions that were never committed or rolled back`);
  const valid = new Set(config.groupSettings.map(({ name }) => name));
  const invalid = config.groups.filter((name) => !valid.has(name));
  if (invalid.length > 0)
    warn(`ignoring the invalid settings of these consumer groups: ${invalid.join(", ")}`);
  return manifest;
}
