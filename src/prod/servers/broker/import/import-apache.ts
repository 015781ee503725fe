import { createHash } from "node:crypto";
import { mkdir } from "node:fs/promises";
import * as path from "node:path";
import { LogError } from "../../../../core/base/errors.ts";
import type { LegacyConfig } from "../../../../core/broker/import/apache-config.ts";
import { type ImportedState, LegacyImport } from "../../../../core/broker/import/apache-import.ts";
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
  /** `acceptImportLoss`. */
  readonly acceptsLoss: boolean;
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
 * @throws LogError bad-configuration if consumers would miss messages, unless that is accepted.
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
  const losses = lossesOf(inherited, config);
  if (losses.length > 0 && !options.acceptsLoss)
    throw new LogError(
      "bad-configuration",
      `Refusing to import ${commitLog}, because consumers could miss messages. ` +
        `${losses.map(({ loss, remedy }) => `${loss}: ${remedy}.`).join(" ")} ` +
        "To import without them, set acceptImportLoss=true.",
    );
  for (const { loss } of losses) warn(`${loss}; continuing because of acceptImportLoss`);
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
  const { topics, delayed, transactions } = inherited;
  log(
    "info",
    `imported ${count} messages of ${topics.length} topics from ${commitLog}; ${delayed.length} are delayed, and ${transactions.length} wait for their transactions`,
  );
  const valid = new Set(config.groupSettings.map(({ name }) => name));
  const invalid = config.groups.filter((name) => !valid.has(name));
  if (invalid.length > 0)
    warn(`ignoring the invalid settings of these consumer groups: ${invalid.join(", ")}`);
  return manifest;
}

interface Loss {
  readonly loss: string;
  readonly remedy: string;
}

/** What the old broker would still deliver, and the group would not. */
function lossesOf({ unidentified, givenBack }: ImportedState, { hasOffsets }: LegacyConfig): readonly Loss[] {
  const losses: Loss[] = [];
  if (!hasOffsets)
    losses.push({
      loss: "The consumer offsets are missing",
      remedy: "copy the old broker's directory config, which has consumerOffset.json",
    });
  if (unidentified > 0)
    losses.push({
      loss: `Undecided transactions that name no producer group or id are not imported (${unidentified} found)`,
      remedy: "run the old broker until they are decided, and copy its files again",
    });
  for (const [topic, count] of givenBack)
    losses.push({
      loss: `Messages that wait for a retry in ${topic} are not redelivered (${count} found)`,
      remedy: "run the old broker until its consumers have received them, and copy its files again",
    });
  return losses;
}
