import { type FileHandle, open, stat } from "node:fs/promises";
import * as path from "node:path";
import { LogError } from "../../../../core/base/errors.ts";
import {
  dledgerRecords,
  findRecord,
  legacyMessageBytesMax,
  legacyRecords,
  type RecordsEnd,
} from "../../../../core/broker/import/apache-records.ts";
import { namesIn } from "../../../platform/process/read-file.ts";

/** A file of RocketMQ's commit log. Its name is the log offset at which it begins. */
export interface CommitLogFile {
  readonly file: string;
  readonly start: number;
  readonly bytes: number;
  /** It was written in DLedger mode. */
  readonly isDledger: boolean;
}

/** Consecutive messages of one file. The buffers are valid only until the next part is requested. */
export interface CommitLogPart {
  readonly file: CommitLogFile;
  readonly messages: readonly Uint8Array[];
}

const chunkBytes = 8 * 1_024 * 1_024;
const corrupt = (message: string): LogError => new LogError("damaged", message, { retry: "never" });

const gapError = (end: number, next: number): LogError =>
  corrupt(
    `the commit log is corrupt at byte ${end} and resumes at byte ${next}: restore the file from another copy, or start the old broker once, which truncates its log there`,
  );

/** The data directory of a broker in DLedger mode; undefined if there is none. */
export async function dledgerDirectory(root: string): Promise<string | undefined> {
  const [found] = namesIn(root, unreadable)
    .filter((name) => /^dledger-/.test(name))
    .sort();
  return found === undefined ? undefined : path.join(root, found, "data");
}

function unreadable(error: NodeJS.ErrnoException): never {
  throw new LogError("disk-error", `${error.path}: ${error.message}`, { cause: error });
}

/**
 * The files of a legacy commit log: those written in master mode, followed by those written in DLedger mode.
 * @param root `storePathRootDir`.
 * @returns an empty list if there is no commit log.
 * @throws LogError damaged if a file in the middle is missing.
 */
export async function commitLogFiles(root: string, commitLog: string): Promise<readonly CommitLogFile[]> {
  const files: CommitLogFile[] = [];
  const dledger = await dledgerDirectory(root);
  for (const directory of [commitLog, ...(dledger === undefined ? [] : [dledger])])
    for (const name of namesIn(directory, unreadable)
      .filter((name) => /^\d{20}$/.test(name))
      .sort()) {
      const file = path.join(directory, name);
      const { size: bytes } = await stat(file);
      const before = files.at(-1);
      const start = Number(name);
      if (before !== undefined && before.start + before.bytes !== start)
        throw corrupt(
          `${before.file} ends at byte ${before.start + before.bytes}, and the next file is ${file}`,
        );
      files.push({ file, start, bytes, isDledger: directory === dledger });
    }
  return files;
}

/** Reads a RocketMQ commit log from its first message to its last. */
export class CommitLogReader {
  readonly files: readonly CommitLogFile[];
  /** Where the last message ends. */
  end: number;
  /** Called when an incomplete message at the end is ignored. */
  private readonly warn: (warning: string) => void;

  constructor(files: readonly CommitLogFile[], warn: (warning: string) => void) {
    this.files = files;
    this.end = files[0]?.start ?? 0;
    this.warn = warn;
  }

  /** @throws LogError damaged if valid messages follow unreadable data. */
  async *parts(): AsyncGenerator<CommitLogPart> {
    let stopped: { readonly file: CommitLogFile; readonly end: RecordsEnd; readonly at: number } | undefined;
    for (const file of this.files) {
      const handle = await open(file.file);
      try {
        const reading = this.partsOf(file, handle);
        for (;;) {
          const { value, done } = await reading.next();
          if (done === true) {
            if (value !== "filled") stopped ??= { file, end: value, at: this.end };
            break;
          }
          if (stopped !== undefined) throw gapError(stopped.at, file.start);
          yield { file, messages: value };
        }
        if (stopped?.file === file) await this.checkTail(file, handle, stopped.end);
      } finally {
        await handle.close();
      }
    }
  }

  private async *partsOf(
    { file, start, bytes, isDledger }: CommitLogFile,
    handle: FileHandle,
  ): AsyncGenerator<readonly Uint8Array[], RecordsEnd> {
    let buffer = new Uint8Array(Math.min(bytes, chunkBytes));
    for (let at = 0, kept = 0; ;) {
      const { bytesRead } = await handle.read(buffer, kept, buffer.length - kept, at + kept);
      const filled = kept + bytesRead;
      if (bytesRead === 0 && at + filled < bytes) throw corrupt(`${file} shrank while it was being read`);
      const view = buffer.subarray(0, filled);
      const records = isDledger ? dledgerRecords : legacyRecords;
      const { messages, used, end } = records(view, start + at, at + filled >= bytes);
      if (messages.length > 0) {
        this.end = start + at + used;
        yield messages;
      }
      if (end !== undefined) return end;
      // The next message may be larger than the buffer.
      const next =
        used > 0 ? buffer : new Uint8Array(Math.min(2 * buffer.length, legacyMessageBytesMax + chunkBytes));
      next.set(view.subarray(used));
      buffer = next;
      at += used;
      kept = filled - used;
    }
  }

  /** A crash can tear the last message. Valid messages after the tear indicate corruption instead. */
  private async checkTail(file: CommitLogFile, handle: FileHandle, end: RecordsEnd): Promise<void> {
    const buffer = Buffer.alloc(chunkBytes);
    const zeros = Buffer.alloc(chunkBytes);
    for (let at = Math.max(0, this.end - file.start); at < file.bytes;) {
      const { bytesRead } = await handle.read(buffer, 0, buffer.length, at);
      const read = buffer.subarray(0, bytesRead);
      // A master preallocates 1 GiB files, so most of the last one is zeros. Only a message's first bytes can
      // be zeros.
      const isEmpty = read.equals(zeros.subarray(0, bytesRead));
      const found = isEmpty ? undefined : findRecord(read, file.start + at);
      if (found !== undefined) throw gapError(this.end, found);
      at += isEmpty ? buffer.length - 4 : buffer.length / 2;
    }
    if (end === "broken")
      this.warn(`${file.file} ends at byte ${this.end}: ignoring the incomplete message that follows`);
  }
}
