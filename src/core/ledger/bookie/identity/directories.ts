import { LogError } from "../../../base/errors.ts";
import { type Task, wait } from "../../../base/task.ts";
import { type Disk, isFull, isMissing } from "../../../io/disk.ts";
import { replaceFile } from "../../../io/replace-file.ts";
import { readWholeFile } from "../../../io/small-file.ts";
import { directorySeed } from "../../../storage/format/batch.ts";
import { identityName, readIdentity } from "../../../storage/format/identity.ts";
import { decodeSlot, slotBytes } from "../../../storage/format/meta.ts";
import { segmentNumber } from "../../../storage/format/segment.ts";
import { metaName } from "../../../storage/meta-file.ts";
import { checkpointName, readCheckpoint, reserveName } from "../store/checkpoint.ts";
import { isEntryLogName } from "../store/entry-log.ts";
import type { ExtraDirectory } from "./extra-directories.ts";

export interface BookieDirectories {
  /** Relative to the bookie's disk. */
  readonly journalDirectory: string;
  readonly ledgerDirectory: string;
  /** The same directories as the operator names them. */
  readonly journalName: string;
  readonly ledgerName: string;
  /** Further directories for entry logs. */
  readonly extraDirectories?: readonly ExtraDirectory[] | undefined;
}

/** The files in the ledger directory, apart from entry logs and the checkpoint. */
export const ledgerFiles = {
  cookie: "VERSION",
  /** The zxid that created the cluster's copy of the cookie. */
  born: "born",
  /** Exists while a bookie that started with an empty or salvaged disk has ledgers in limbo, and lists them. */
  returning: "returning",
  /** The directory id of the journal that belongs to this directory. */
  journalId: "journal-id",
  watermark: "watermark",
  /** Exists once a bookie that started with an empty disk has all of its entries. */
  refilled: "refilled",
  /** Where the scrub resumes after a restart. */
  scrub: "scrub",
  /** Exists from the first change that a salvage makes to its last. */
  salvaging: "salvaging",
  /** Lists the extra ledger directories, each of which has the file `directoryId`. */
  directories: "directories",
  directoryId: "directory-id",
} as const;

/** Apache BookKeeper keeps everything in this subdirectory. */
export const apacheDirectory = "current";

export const replaceDiskRemedy: string =
  "If other bookies hold copies of its ledgers, move all of its directories away or empty them with `dlog bkshell bookieformat`; " +
  "the next start copies the ledgers back";

const salvageRemedy = `If the data is lost, \`dlog bkshell salvage\` saves what is readable. ${replaceDiskRemedy}`;

const isLedgerData = (name: string): boolean => name === checkpointName || isEntryLogName(name);
export const isJournalData = (name: string): boolean =>
  name === metaName || segmentNumber(name) !== undefined;
const isApacheData = (name: string): boolean => /^(lastId|lastMark|[0-9a-f]+\.txn)$/.test(name);

/** Whether a bookie writes a file of this name, to either directory. */
export function isBookieFile(name: string): boolean {
  const base = name.replace(/\.(new|tmp)$/, "");
  const others: readonly string[] = [identityName, reserveName, ...Object.values(ledgerFiles)];
  return isLedgerData(base) || isJournalData(base) || others.includes(base);
}

/**
 * Accounts for the data files in a bookie's directories, and changes nothing. Unrelated files are ignored.
 * @returns whether there is a journal.
 * @throws LogError wrong-directory, damaged.
 */
export function* inspectDirectories(disk: Disk, directories: BookieDirectories): Task<boolean> {
  const { journalDirectory, ledgerDirectory, journalName, ledgerName } = directories;
  const journal = yield* namesIn(disk, journalDirectory);
  const ledgers = yield* namesIn(disk, ledgerDirectory);
  yield* refuseApacheFiles(disk, directories, journalDirectory, journalName);
  yield* refuseApacheFiles(disk, directories, ledgerDirectory, ledgerName);
  const hasJournal = journal.includes(identityName);
  const hasCookie = ledgers.includes(ledgerFiles.cookie);
  if ((!hasJournal && ledgers.includes(identityName)) || (!hasCookie && journal.includes(ledgerFiles.cookie)))
    throw refusal(
      `the journal directory ${journalName} and the ledger directory ${ledgerName} appear to be swapped`,
      "Correct journalDirectory and ledgerDirectories",
    );
  if (ledgers.includes(ledgerFiles.salvaging))
    throw new LogError(
      "wrong-directory",
      `a salvage of ${ledgerName} was interrupted. Run \`dlog bkshell salvage -f\` again`,
    );
  if (!hasJournal && journal.some(isJournalData))
    throw refusal(
      `${journalName} holds a journal without its file "${identityName}"`,
      `Restore that file. ${salvageRemedy}`,
    );
  if (!hasCookie && ledgers.some(isLedgerData))
    throw refusal(
      `${ledgerName} holds ledgers without the file "${ledgerFiles.cookie}"`,
      `Mount its volume, or restore that file. ${replaceDiskRemedy}`,
    );
  if (!hasJournal && ledgers.some(isLedgerData))
    throw refusal(
      `${ledgerName} holds ledgers, but there is no journal in ${journalName}`,
      `Mount the journal's volume, or correct journalDirectory. ${salvageRemedy}`,
    );
  if (hasJournal && hasCookie) yield* checkJournal(disk, directories);
  return hasJournal;
}

/** The journal must be this bookie's, and must reach back to the checkpoint. */
function* checkJournal(disk: Disk, directories: BookieDirectories): Task<void> {
  const { journalDirectory, ledgerDirectory } = directories;
  const { directoryId } = yield* readIdentity(disk, journalDirectory);
  const expected = yield* readJournalId(disk, ledgerDirectory);
  if (expected !== undefined && expected !== directoryId) throw foreignJournal(directories);
  const meta = (yield* readWholeFile(disk, `${journalDirectory}/${metaName}`)) ?? new Uint8Array(0);
  const seed = directorySeed(directoryId);
  const slots = [0, 1].map((at) => decodeSlot(meta.subarray(at * slotBytes, (at + 1) * slotBytes), seed, at));
  const trimmedTo = Math.max(...slots.map((slot) => slot?.start?.previous.index ?? -1));
  const checkpoint = yield* readCheckpoint(disk, ledgerDirectory);
  if (trimmedTo <= (checkpoint?.mark ?? -1)) return;
  const state = checkpoint === undefined ? "is missing" : "is older than the journal";
  const text = `the file "checkpoint" ${state}, so the entry logs cannot be accounted for. Nothing was changed`;
  throw new LogError("damaged", text, { retry: "never" });
}

export function foreignJournal({ journalName, ledgerName }: BookieDirectories): LogError {
  return refusal(
    `the journal in ${journalName} does not belong to the ledgers in ${ledgerName}`,
    "Correct journalDirectory or ledgerDirectories",
  );
}

/** Adds the directories and a remedy to an error about missing or corrupt files. */
export function withRemedy(error: LogError, { journalName, ledgerName }: BookieDirectories): LogError {
  if (error.code !== "damaged") return error;
  const text = `${error.message}. Check the files in ${ledgerName} and ${journalName}. ${salvageRemedy}`;
  return new LogError("damaged", text, { retry: "never", cause: error });
}

export function* readJournalId(disk: Disk, ledgerDirectory: string): Task<string | undefined> {
  const bytes = yield* readWholeFile(disk, `${ledgerDirectory}/${ledgerFiles.journalId}`);
  return bytes === undefined ? undefined : new TextDecoder().decode(bytes);
}

/** Records which journal belongs to the ledger directory, once that journal is open. */
export function* bindJournal(
  disk: Disk,
  { journalDirectory, ledgerDirectory }: BookieDirectories,
): Task<void> {
  const { directoryId } = yield* readIdentity(disk, journalDirectory);
  if ((yield* readJournalId(disk, ledgerDirectory)) === directoryId) return;
  try {
    yield* replaceFile(disk, ledgerDirectory, ledgerFiles.journalId, new TextEncoder().encode(directoryId));
  } catch (error) {
    // A bookie must start on a full disk. The next start tries again.
    if (!isFull(error)) throw error;
  }
}

export function* refuseApacheFiles(
  disk: Disk,
  own: BookieDirectories,
  directory: string,
  name: string,
): Task<void> {
  const inner = `${directory}/${apacheDirectory}`;
  const isOwn = inner === own.journalDirectory || inner === own.ledgerDirectory;
  const below = isOwn ? [] : yield* namesIn(disk, inner);
  const isBelow = below.some(
    (child) => child === "VERSION" || /^[0-9a-f]+\.log$/.test(child) || isApacheData(child),
  );
  if (!isBelow && !(yield* namesIn(disk, directory)).some(isApacheData)) return;
  throw refusal(
    `${isBelow ? `${name}/${apacheDirectory}` : name} holds files of Apache BookKeeper, which this bookie cannot read`,
    "Start this bookie with other directories and another port, and let replication copy the ledgers. " +
      "If the files are obsolete, move them away",
  );
}

export function* namesIn(disk: Disk, directory: string): Task<readonly string[]> {
  try {
    return yield* wait<readonly string[]>((done) => disk.list(directory, done));
  } catch (error) {
    if (isMissing(error)) return [];
    throw error;
  }
}

export function refusal(problem: string, remedy: string): LogError {
  return new LogError("wrong-directory", `${problem}. Nothing was changed. ${remedy}`);
}
