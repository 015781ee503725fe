import * as fs from "node:fs";
import * as path from "node:path";
import { sameBytes } from "../../../../core/base/bytes.ts";
import { LogError } from "../../../../core/base/errors.ts";
import { decodeMessage, type StoredMessage } from "../../../../core/broker/protocol/message.ts";
import { readLegacyConfig } from "./apache-config-files.ts";
import { CommitLogReader, commitLogFiles } from "./commit-log-files.ts";

/** The common prefix of two copies of a legacy commit log, and their first difference. */
export interface Comparison {
  /** The number of messages in the common prefix. */
  readonly same: number;
  /** The offset at which the common prefix ends. */
  readonly to: number;
  /** The next message of each copy; undefined if its log ends there. Absent if the copies are identical. */
  readonly next?: readonly [StoredMessage | undefined, StoredMessage | undefined];
  /** The tables that differ between the two `config` folders. Absent unless both copies have that folder. */
  readonly config?: readonly string[];
}

/** A cursor over the messages of one copy. */
class Copy {
  readonly reader: CommitLogReader;
  private readonly parts: ReturnType<CommitLogReader["parts"]>;
  private part: readonly Uint8Array[] = [];
  private at = 0;

  constructor(reader: CommitLogReader) {
    this.reader = reader;
    this.parts = reader.parts();
  }

  get message(): Uint8Array | undefined {
    return this.part[this.at];
  }

  /** @returns false if `more` must be called first. */
  step(): boolean {
    this.at += 1;
    return this.at < this.part.length;
  }

  async more(): Promise<void> {
    const { value, done } = await this.parts.next();
    this.part = done === true ? [] : value.messages;
    this.at = 0;
  }

  async close(): Promise<void> {
    await this.parts.return(undefined);
  }
}

/** @param directory a store, or its commit log directory. @throws LogError if there is no commit log. */
async function openCopy(
  directory: string,
  warn: (text: string) => void,
): Promise<{ readonly copy: Copy; readonly config: string }> {
  const root = path.basename(directory) === "commitlog" ? path.dirname(directory) : directory;
  const inside = path.join(root, "commitlog");
  const files = await commitLogFiles(root, fs.existsSync(inside) ? inside : directory);
  if (files.length === 0)
    throw new LogError(
      "wrong-directory",
      `${directory} has no commit log: expected files with 20-digit names`,
    );
  return { copy: new Copy(new CommitLogReader(files, warn)), config: path.join(root, "config") };
}

export async function compareCommitLogs(
  directories: readonly [string, string],
  warn: (text: string) => void,
): Promise<Comparison> {
  const a = await openCopy(directories[0], warn);
  const b = await openCopy(directories[1], warn);
  try {
    const compared = await compareMessages(a.copy, b.copy);
    const hasConfig = fs.existsSync(a.config) && fs.existsSync(b.config);
    return hasConfig ? { ...compared, config: differentTables(a.config, b.config, warn) } : compared;
  } finally {
    await a.copy.close();
    await b.copy.close();
  }
}

async function compareMessages(a: Copy, b: Copy): Promise<Comparison> {
  let same = 0;
  let to = Math.min(a.reader.end, b.reader.end);
  await Promise.all([a.more(), b.more()]);
  for (;;) {
    const [one, other] = [a.message, b.message];
    if (one === undefined && other === undefined) return { same, to };
    if (one === undefined || other === undefined || !sameBytes(one, other)) {
      const next = [one && decodeMessage(one), other && decodeMessage(other)] as const;
      return { same, to, next };
    }
    same += 1;
    to = decodeMessage(one).commitLogOffset + one.length;
    if (!a.step()) await a.more();
    if (!b.step()) await b.more();
  }
}

/** Compares the imported content of the tables, ignoring their formatting. */
function differentTables(a: string, b: string, warn: (text: string) => void): readonly string[] {
  const tablesOf = (directory: string): ReadonlyMap<string, string> => {
    const { topics, groups, offsets, delayed } = readLegacyConfig(directory, warn);
    const lines = (all: Iterable<unknown>): string =>
      [...all]
        .map((item) => JSON.stringify(item))
        .sort()
        .join();
    return new Map([
      ["topics", lines(topics?.table ?? [])],
      ["consumer groups", lines(groups)],
      ["consumer offsets", lines(offsets)],
      ["delay level offsets", lines(delayed)],
    ]);
  };
  const others = tablesOf(b);
  return [...tablesOf(a)].filter(([name, table]) => others.get(name) !== table).map(([name]) => name);
}
