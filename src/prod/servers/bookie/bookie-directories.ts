import * as fs from "node:fs";
import * as path from "node:path";
import { type Cookie, decodeCookie } from "../../../core/ledger/metadata/cookie.ts";
import { canonicalPath } from "../../platform/process/platform.ts";
import { readSmallFile } from "../../platform/process/read-file.ts";
import type { Machine } from "../../runtime/config/machine.ts";
import type { ReaderOf } from "../../runtime/config/reader.ts";

type Config = ReaderOf<
  Record<"journalDirectory" | "journalDirectories" | "ledgerDirectories" | "indexDirectories", string>
>;

export interface BookieDirectories {
  readonly journalDirectory: string;
  readonly ledgerDirectory: string;
  readonly extraLedgerDirectories: readonly string[];
  /** Undefined before the bookie's first start, or if it is unreadable, which startup reports. */
  readonly cookie: Cookie | undefined;
}

const cookieBytesMax = 65_536;
/** The template's value, which often remains when an operator changes the other two directories. */
const templateIndex = "/tmp/data/bk/ledgers";

function cookieIn(directory: string): Cookie | undefined {
  try {
    return decodeCookie(readSmallFile(path.join(directory, "VERSION"), cookieBytesMax));
  } catch {
    return undefined;
  }
}

const hasJournal = (directory: string): boolean => fs.existsSync(path.join(directory, "identity"));
const hasFiles = (directory: string): boolean => {
  try {
    return fs.readdirSync(directory).length > 0;
  } catch (error) {
    // Assume that a directory that cannot be listed holds data.
    return (error as NodeJS.ErrnoException).code !== "ENOENT";
  }
};
const same = (a: string, b: string): boolean => path.resolve(a) === path.resolve(b);

/**
 * Chooses a bookie's directories. Earlier releases ignored `journalDirectories` and defaulted to
 * /tmp/data/bk. Data there stays in use if the cookie proves that it is this bookie's, and the configuration
 * is rejected if that is unclear.
 */
export function bookieDirectories(config: Config, id: string, machine: Machine): BookieDirectories {
  const former = path.join(machine.temporary, "data/bk");
  const usual = (name: string): string =>
    path.join(machine.home, "quorumlog", `bookie-${id.slice(id.lastIndexOf(":") + 1)}`, name);
  const ledgerDirectories = config.has("ledgerDirectories")
    ? listedLedgers(config)
    : [defaultLedgers(config, id, { former: path.join(former, "ledgers"), usual: usual("ledgers") })];
  const [ledgerDirectory = "", ...extraLedgerDirectories] = ledgerDirectories;
  const cookie = cookieIn(ledgerDirectory);
  const key = config.has("journalDirectories") ? "journalDirectories" : "journalDirectory";
  const wanted = config.has(key) ? config.get(key) : usual("journal");
  const neighbour = cookieIn(path.join(former, "ledgers"));
  if (cookie === undefined && neighbour?.bookieHost === id && config.has("ledgerDirectories"))
    config.warnWithError(
      `${config.named("ledgerDirectories")} and holds no data, but ${path.join(former, "ledgers")} holds data of a bookie ${id}`,
    );
  const older = key === "journalDirectories" ? config.get("journalDirectory") : "";
  const journals = { wanted, former: older || path.join(former, "journal") };
  const journalDirectory = journalOf(config, key, journals, { cookie, neighbour });
  if (!config.has(key) && journalDirectory === wanted)
    config.warn(`journalDirectory is not set: using ${journalDirectory}`);
  const index = config.get("indexDirectories");
  if (index !== "" && !index.split(",").every((one) => ledgerDirectories.some((own) => same(one, own)))) {
    const fact = `The index is part of the entry logs in ${ledgerDirectories.join(", ")}.`;
    if (index === templateIndex) config.warn(`indexDirectories has no effect. ${fact}`);
    else config.refuse("indexDirectories", `${fact} Remove this line.`);
  }
  return { journalDirectory, ledgerDirectory, extraLedgerDirectories, cookie };
}

/** The directory with the cookie comes first, so the operator may reorder the list. */
function listedLedgers(config: Config): readonly string[] {
  const listed = config.get("ledgerDirectories").split(",");
  const real = listed.map(canonicalPath);
  const repeated = listed.find((_, at) => real.indexOf(real[at] ?? "") !== at);
  if (repeated !== undefined) config.refuse("ledgerDirectories", `It names the directory ${repeated} twice.`);
  const main = listed.find((one) => fs.existsSync(path.join(one, "VERSION")));
  return main === undefined ? listed : [main, ...listed.filter((one) => one !== main)];
}

function defaultLedgers(
  config: Config,
  id: string,
  { former, usual }: { readonly former: string; readonly usual: string },
): string {
  const owner = cookieIn(former)?.bookieHost;
  if (owner === id && !hasFiles(usual)) {
    config.warnWithError(
      `ledgerDirectories is not set: using ${former}, which holds this bookie's data and may be emptied at a ` +
        "reboot. Stop the bookie, move that directory, and set ledgerDirectories.",
    );
    return former;
  }
  if (owner === id || (hasFiles(former) && !hasFiles(usual)))
    config.refuse(
      "ledgerDirectories",
      `${former}, the default of earlier releases, holds data of ${owner === undefined ? "an unknown bookie" : `bookie ${owner}`}, ` +
        `and it is unclear whether to use it. Add the line ledgerDirectories=${former} if so, or else ` +
        `ledgerDirectories=${usual}.`,
    );
  else config.warn(`ledgerDirectories is not set: using ${usual}`);
  return usual;
}

/**
 * The journal does not record its owner, but the cookie records where the journal was at the bookie's first
 * start.
 */
function journalOf(
  config: Config,
  key: "journalDirectory" | "journalDirectories",
  { wanted, former }: { readonly wanted: string; readonly former: string },
  { cookie, neighbour }: { readonly cookie: Cookie | undefined; readonly neighbour: Cookie | undefined },
): string {
  if (cookie === undefined || same(wanted, former) || !hasJournal(former)) return wanted;
  if (same(cookie.journalDir, wanted)) return wanted;
  const isShared =
    neighbour !== undefined &&
    neighbour.bookieHost !== cookie.bookieHost &&
    same(neighbour.journalDir, former);
  // The journal was moved as the warning below advises, and another bookie has since started in the former
  // directory.
  if (isShared && hasJournal(wanted)) return wanted;
  if (same(cookie.journalDir, former) && !isShared && !hasJournal(wanted)) {
    config.warnWithError(
      `${config.named(key)}, but this bookie's journal is in ${former}, where an earlier release put it: using ` +
        `that. Stop the bookie, and move the journal's files to ${wanted}.`,
    );
    return former;
  }
  // Every release has read this key, so it settles the question.
  if (key === "journalDirectory" && config.has(key)) return wanted;
  config.refuse(
    key,
    `An earlier release would have kept the journal in ${former}. There is one, and it is unclear whether it is ` +
      `this bookie's current one. If it is, replace this setting with the line journalDirectory=${former}; ` +
      `if not, with journalDirectory=${wanted}.`,
  );
  return wanted;
}
