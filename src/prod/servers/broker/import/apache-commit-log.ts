import { createHash } from "node:crypto";
import * as fs from "node:fs";
import { type FileHandle, open, rm } from "node:fs/promises";
import * as path from "node:path";
import { getU32 } from "../../../../core/base/bytes.ts";
import { LogError } from "../../../../core/base/errors.ts";
import { type Micros, mebibyte, millisecond } from "../../../../core/base/units.ts";
import type { ConsumerSettings } from "../../../../core/broker/consume/consumer-settings.ts";
import { legacyMessageBytesMax } from "../../../../core/broker/import/apache-records.ts";
import { beginsMessage } from "../../../../core/broker/protocol/message.ts";
import type { LegacyLog } from "../../../../core/broker/raft-log.ts";
import { type ImportedFile, type Manifest, readManifest, writeManifest } from "./apache-manifest.ts";
import { type CommitLogFile, CommitLogReader, commitLogFiles, dledgerDirectory } from "./commit-log-files.ts";
import { digestsOf, importLegacyLog, type LegacyOptions, stateName } from "./import-apache.ts";

const openMax = 32;
const digestBytes = 32;
/** The size of the first read, which covers most messages. */
const firstReadBytes = 4_096;
const wrongDirectory = (message: string): LogError => new LogError("wrong-directory", message);

type FileOf = (taken: Pick<ImportedFile, "start" | "isDledger">) => string;

/** The commit log of a legacy RocketMQ broker. It is not copied: the broker reads its messages in place. */
export class LegacyCommitLog implements LegacyLog {
  readonly end: number;
  /** Identifies this copy. */
  readonly digest: string;
  private readonly options: LegacyOptions;
  private readonly fileOf: FileOf;
  private manifest: Manifest;
  private readonly files = new Map<number, Promise<FileHandle>>();
  private isDeleting = false;

  private constructor(options: LegacyOptions, fileOf: FileOf, manifest: Manifest) {
    this.fileOf = fileOf;
    const last = manifest.files.at(-1);
    this.end = (last?.start ?? 0) + (last?.bytes ?? 0);
    this.digest = manifest.digest;
    this.options = options;
    this.manifest = manifest;
  }

  /**
   * Imports a legacy commit log, or reopens one that was imported earlier.
   * @returns undefined if there is none.
   * @throws LogError if it is corrupt, or is not the one that the group was created with.
   */
  static async open(options: LegacyOptions): Promise<LegacyCommitLog | undefined> {
    const { root, directory, commitLog, hasGroupLog } = options;
    const dledger = await dledgerDirectory(root);
    const fileOf: FileOf = ({ start, isDledger }) =>
      path.join(isDledger ? (dledger ?? root) : commitLog, String(start).padStart(20, "0"));
    const manifest = await readManifest(directory);
    if (manifest !== undefined) {
      await check(options, fileOf, manifest);
      return new LegacyCommitLog(options, fileOf, manifest);
    }
    const files = await commitLogFiles(root, commitLog);
    if (!(await hasMessages(files))) return undefined;
    if (hasGroupLog)
      throw wrongDirectory(
        `${path.dirname(files[0]?.file ?? commitLog)} has messages of an old broker, but this group was created without them: move them elsewhere, or remove ${path.dirname(directory)} on every node of the group and start again`,
      );
    return new LegacyCommitLog(options, fileOf, await importLegacyLog(options, files));
  }

  /** Reads the group's initial state. @throws LogError damaged. */
  importedState(): readonly Uint8Array[] {
    const file = path.join(this.options.directory, stateName);
    const [digest, ...chunks] = readChunks(file);
    const hash = createHash("sha256");
    for (const chunk of chunks) hash.update(chunk);
    if (digest === undefined || !hash.digest().equals(digest))
      throw new LogError("damaged", `${file} is corrupt: copy it from another broker of the group`, {
        retry: "never",
      });
    return chunks;
  }

  get groups(): ConsumerSettings["importedGroups"] {
    return new Map(this.manifest.groups?.map(({ name, settings }) => [name, settings]));
  }

  /** Only the old master's clock has dated its messages, so their age counts from the import. */
  retainedFrom(age: Micros): number {
    if (age >= this.options.retentionMs * millisecond) return this.end;
    return this.manifest.files[0]?.start ?? this.end;
  }

  read(offset: number, done: (message: Uint8Array | undefined) => void): void {
    const { turns, log } = this.options;
    this.message(offset).then(
      (message) => {
        turns.enter();
        done(message);
      },
      (error: Error) => {
        log("warn", `cannot read the old message at byte ${offset}: ${error.message}`);
        turns.enter();
        done(undefined);
      },
    );
  }

  private async message(offset: number): Promise<Uint8Array | undefined> {
    const file = this.manifest.files.find(({ start, bytes }) => offset >= start && offset < start + bytes);
    if (file === undefined || offset < this.manifest.keptFrom) return undefined;
    const handle = await this.handle(file);
    const head = new Uint8Array(firstReadBytes);
    const { bytesRead } = await handle.read(head, 0, head.length, offset - file.start);
    // The offset may be invalid: clients supply offsets in message ids.
    if (!beginsMessage(head, offset)) return undefined;
    const size = getU32(head, 0);
    if (size <= bytesRead) return head.subarray(0, size);
    if (size > Math.min(file.bytes, legacyMessageBytesMax)) throw new Error("there is no message");
    const whole = new Uint8Array(size);
    whole.set(head.subarray(0, bytesRead));
    await handle.read(whole, bytesRead, size - bytesRead, offset - file.start + bytesRead);
    return whole;
  }

  private handle(file: ImportedFile): Promise<FileHandle> {
    const { start } = file;
    const known = this.files.get(start);
    if (known !== undefined) return known;
    const [oldest] = this.files;
    if (oldest !== undefined && this.files.size >= openMax) this.close(oldest[0]);
    const opened = open(this.fileOf(file));
    this.files.set(start, opened);
    opened.catch(() => this.files.delete(start));
    return opened;
  }

  private close(start: number): void {
    // `close` waits for reads in flight.
    this.files
      .get(start)
      ?.then((handle) => handle.close())
      .catch(() => undefined);
    this.files.delete(start);
  }

  /** Deletes the files that end at or before an offset. They are no longer read. */
  forget(offset: number): void {
    const { files, keptFrom } = this.manifest;
    const expired = files.filter(({ start, bytes }) => start >= keptFrom && start + bytes <= offset);
    if (expired.length === 0 || this.isDeleting) return;
    this.isDeleting = true;
    const last = expired.at(-1) as ImportedFile;
    const remove = async (): Promise<void> => {
      // Update the manifest first, so that a restart does not report the files as missing.
      await writeManifest(this.options.directory, { ...this.manifest, keptFrom: last.start + last.bytes });
      this.manifest = { ...this.manifest, keptFrom: last.start + last.bytes };
      for (const file of expired) {
        this.close(file.start);
        await rm(this.fileOf(file), { force: true });
      }
    };
    remove()
      .catch((error: Error) => this.options.log("warn", `cannot remove old messages: ${error.message}`))
      .finally(() => {
        this.isDeleting = false;
      });
  }

  stop(): void {
    for (const start of [...this.files.keys()]) this.close(start);
  }
}

/** The digest at the start of a file, and then the rest. It is read while an entry is applied, so this cannot wait. */
function readChunks(file: string): readonly Uint8Array[] {
  const chunks: Uint8Array[] = [];
  let descriptor: number | undefined;
  try {
    descriptor = fs.openSync(file, "r");
    for (let bytes = digestBytes; ; bytes = mebibyte) {
      const chunk = Buffer.allocUnsafe(bytes);
      const length = fs.readSync(descriptor, chunk);
      if (length === 0) return chunks;
      chunks.push(chunk.subarray(0, length));
    }
  } catch (cause) {
    throw new LogError("damaged", `${file}: ${(cause as Error).message}`, { retry: "never", cause });
  } finally {
    if (descriptor !== undefined) fs.closeSync(descriptor);
  }
}

async function hasMessages(files: readonly CommitLogFile[]): Promise<boolean> {
  for await (const _ of new CommitLogReader(files, () => undefined).parts()) return true;
  return false;
}

/**
 * Checks the files' sizes. Until the group has started, also checks their digests, because they may have been
 * copied by hand.
 */
async function check(options: LegacyOptions, fileOf: FileOf, { files, keptFrom }: Manifest): Promise<void> {
  for (const taken of files.filter(({ start }) => start >= keptFrom)) {
    const file = fileOf(taken);
    const size = fs.existsSync(file) ? fs.statSync(file).size : -1;
    const advice = "copy it from another broker of the group";
    if (size !== taken.bytes)
      throw wrongDirectory(
        `${file} belongs to this group, but ${size < 0 ? "is missing" : `has ${size} bytes instead of ${taken.bytes}`}: ${advice}`,
      );
    if (options.hasGroupLog) continue;
    const [found] = await digestsOf(options, [{ ...taken, file }], () => undefined);
    if (found?.digest !== taken.digest)
      throw wrongDirectory(`${file} differs from this group's copy: ${advice}`);
  }
}
