import { sameBytes } from "../../../base/bytes.ts";
import { LogError } from "../../../base/errors.ts";
import { type Task, wait } from "../../../base/task.ts";
import { type Disk, type DiskFile, type DiskLock, isFull } from "../../../io/disk.ts";
import type { Random } from "../../../io/random.ts";
import { replaceFile } from "../../../io/replace-file.ts";
import { readWholeFile } from "../../../io/small-file.ts";
import { decodeCookie, encodeCookie } from "../../metadata/cookie.ts";
import { readCheckpoint } from "../store/checkpoint.ts";
import { isEntryLogName } from "../store/entry-log.ts";
import { findEntryLogs } from "../store/entry-logs.ts";
import {
  type BookieDirectories,
  ledgerFiles,
  namesIn,
  refusal,
  refuseApacheFiles,
  replaceDiskRemedy,
} from "./directories.ts";

/** A ledger directory besides the main one. It holds only entry logs and a random id. */
export interface ExtraDirectory {
  /** Relative to the bookie's disk. */
  readonly directory: string;
  /** As the operator names it. */
  readonly name: string;
}

/** How the configured directories compare with the list in the main one. */
export interface DirectorySurvey {
  /** The id of each configured directory that belongs to the bookie. */
  readonly ids: ReadonlyMap<ExtraDirectory, string>;
  /** The former names of the directories that are in the list, but empty or not configured. */
  readonly missing: readonly string[];
}

const idPattern = /^[0-9a-f]{16}$/;
const encoded = (text: string): Uint8Array => new TextEncoder().encode(text);

function* readText(disk: Disk, path: string): Task<string> {
  return new TextDecoder().decode(yield* readWholeFile(disk, path));
}

/**
 * Identifies the directories by their ids, so that they can be renamed and reordered. Changes nothing.
 * @throws LogError wrong-directory if one has data that is not known to be this bookie's.
 */
export function* surveyDirectories(disk: Disk, directories: BookieDirectories): Task<DirectorySurvey> {
  const { ledgerDirectory, ledgerName, extraDirectories = [] } = directories;
  // One line per directory: its id, a space, and its name.
  const lines = (yield* readText(disk, `${ledgerDirectory}/${ledgerFiles.directories}`)).split("\n");
  const unseen = new Map(
    lines.filter((line) => line !== "").map((line) => [line.slice(0, 16), line.slice(17)]),
  );
  const ids = new Map<ExtraDirectory, string>();
  for (const extra of extraDirectories) {
    const { directory, name } = extra;
    yield* refuseApacheFiles(disk, directories, directory, name);
    const names = yield* namesIn(disk, directory);
    const id = yield* readText(disk, `${directory}/${ledgerFiles.directoryId}`);
    if (idPattern.test(id) && unseen.delete(id)) ids.set(extra, id);
    else if (names.some(isEntryLogName) || names.includes(ledgerFiles.cookie))
      throw refusal(
        `${name} holds ledgers, but its file "${ledgerFiles.directoryId}" is not listed in ${ledgerName}/${ledgerFiles.directories}`,
        `Mount the right volumes, or correct ledgerDirectories. ${replaceDiskRemedy}`,
      );
  }
  return { ids, missing: [...unseen.values()] };
}

/** A bookie's extra ledger directories, from its start to its stop. */
export class ExtraDirectories {
  private readonly disk: Disk;
  private readonly random: Random;
  private readonly config: BookieDirectories;
  private readonly locks: DiskLock[] = [];
  private readonly files: DiskFile[] = [];

  constructor({ disk, random }: { readonly disk: Disk; readonly random: Random }, config: BookieDirectories) {
    this.disk = disk;
    this.random = random;
    this.config = config;
  }

  /** @throws LogError wrong-directory, damaged. */
  *check(): Task<DirectorySurvey> {
    const survey = yield* surveyDirectories(this.disk, this.config);
    if (survey.missing.length === 0 || (yield* this.areRemoved(survey))) return survey;
    const text = `the ledger directory ${survey.missing.join(", ")} is empty or no longer in ledgerDirectories. Mount its volume, or correct the setting`;
    throw new LogError("damaged", text, { retry: "never" });
  }

  /** Whether the operator has taken the missing directories off the list, and has moved all of their entry logs. */
  private *areRemoved({ ids, missing }: DirectorySurvey): Task<boolean> {
    const { ledgerDirectory, extraDirectories = [] } = this.config;
    if (extraDirectories.some(({ name }) => missing.includes(name))) return false;
    const known = [ledgerDirectory, ...[...ids.keys()].map(({ directory }) => directory)];
    const found = yield* findEntryLogs(this.disk, known);
    const { entryLogs = [] } = (yield* readCheckpoint(this.disk, ledgerDirectory)) ?? {};
    return entryLogs.every((number) => found.has(number));
  }

  /** Locks the directories, and adds the new ones to the list. Drops the missing ones from it. */
  *open({ ids, missing }: DirectorySurvey): Task<void> {
    const { disk, random } = this;
    const { ledgerDirectory, extraDirectories = [] } = this.config;
    let list = "";
    for (const [at, extra] of extraDirectories.entries()) {
      const { directory, name } = extra;
      yield* wait<void>((done) => disk.makeDirectory(directory, done));
      this.locks.push(yield* wait<DiskLock>((done) => disk.lock(directory, done)));
      const half = (key: number): string => random.draw("directory-id", key).toString(16).padStart(8, "0");
      const id = ids.get(extra) ?? `${half(2 * at)}${half(2 * at + 1)}`;
      if (!ids.has(extra)) yield* replaceFile(disk, directory, ledgerFiles.directoryId, encoded(id));
      // An open file lets the disk port notice when the directory disappears.
      const path = `${directory}/${ledgerFiles.directoryId}`;
      this.files.push(yield* wait<DiskFile>((done) => disk.open(path, "existing", done)));
      list += `${id} ${name}\n`;
    }
    if (ids.size < extraDirectories.length || missing.length > 0)
      yield* replaceFile(disk, ledgerDirectory, ledgerFiles.directories, encoded(list));
    // A killed process may have left the list in the page cache only.
    else if (list !== "") yield* wait<void>((done) => disk.syncDirectory(ledgerDirectory, done));
  }

  /** Lists the present directories in the bookie's cookie. @returns the cookie. */
  *updateCookie(): Task<Uint8Array> {
    const { ledgerDirectory, ledgerName, extraDirectories = [] } = this.config;
    const before =
      (yield* readWholeFile(this.disk, `${ledgerDirectory}/${ledgerFiles.cookie}`)) ?? encoded("");
    const names = [ledgerName, ...extraDirectories.map(({ name }) => name)];
    const bytes = encodeCookie({ ...decodeCookie(before), ledgerDirs: [names.length, ...names].join("\t") });
    try {
      if (!sameBytes(bytes, before))
        yield* replaceFile(this.disk, ledgerDirectory, ledgerFiles.cookie, bytes);
    } catch (error) {
      // A bookie must start on a full disk. The next start tries again.
      if (!isFull(error)) throw error;
    }
    return bytes;
  }

  *close(): Task<void> {
    for (const file of this.files.splice(0))
      yield* wait<void>((done) => file.close(() => done(undefined, undefined)));
    for (const lock of this.locks.splice(0))
      yield* wait<void>((done) => lock.release(() => done(undefined, undefined)));
  }
}
