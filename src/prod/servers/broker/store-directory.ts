import * as path from "node:path";
import { decodeIdentity, type Identity } from "../../../core/storage/format/identity.ts";
import { namesIn, readSmallFile } from "../../platform/process/read-file.ts";
import type { Machine } from "../../runtime/config/machine.ts";
import type { ReaderOf } from "../../runtime/config/reader.ts";

type Config = ReaderOf<
  Record<"storePathRootDir" | "storePathCommitLog" | "storePathDLedgerCommitLog", string>
>;

interface Member {
  /** `brokerName`. */
  readonly name: string;
  /** `dLegerSelfId`. */
  readonly self: string;
}

const identityBytesMax = 65_536;

/** Assumes that a directory that cannot be listed holds data. */
const hasOwnLog = (root: string): boolean => namesIn(root, () => ["quorumlog"]).includes("quorumlog");
const hasApacheLog = (root: string): boolean =>
  namesIn(root).some((name) => /^(commitlog$|dledger-)/.test(name));

function identityIn(root: string): Identity | undefined {
  try {
    return decodeIdentity(readSmallFile(path.join(root, "quorumlog/log/identity"), identityBytesMax));
  } catch {
    return undefined;
  }
}

/** Where a broker stores its data, and where it looks for a commit log to import. */
export function storeDirectory(
  config: Config,
  member: Member,
  machine: Machine,
): { readonly directory: string; readonly commitLog: string } {
  const directory = config.has("storePathRootDir")
    ? config.get("storePathRootDir")
    : defaultDirectory(config, member, machine);
  for (const key of ["storePathCommitLog", "storePathDLedgerCommitLog"] as const) {
    const named = config.get(key);
    if (directory === "" || named === "" || path.relative(directory, named).split(path.sep)[0] !== "..")
      continue;
    const fact = `New messages are stored in ${directory} (storePathRootDir).`;
    const isImported = key === "storePathCommitLog" && namesIn(named).some((name) => /^\d{20}$/.test(name));
    if (hasOwnLog(directory) || isImported) config.warn(`${config.named(key)}. ${fact}`);
    else
      config.refuse(
        key,
        `${fact} Set storePathRootDir to a directory on the intended disk, and remove this line.`,
      );
  }
  return { directory, commitLog: config.get("storePathCommitLog") || path.join(directory, "commitlog") };
}

/**
 * RocketMQ's default, `~/store`. Earlier releases defaulted to /tmp: data there stays in use if it belongs to
 * this broker, and the configuration is rejected if it is unclear which directory is meant.
 */
function defaultDirectory(config: Config, { name, self }: Member, machine: Machine): string {
  const former = path.join(machine.temporary, "rmqstore/node00");
  const usual = path.join(machine.home, "store");
  const identity = identityIn(former);
  // After an import, the group's name ends in a digest.
  const isOwn = identity?.node === self && identity.group.split(".")[0] === name;
  const choose = (why: string, first: string, second: string): void =>
    config.refuse(
      "storePathRootDir",
      `${why} Add the line storePathRootDir=${first} to use it, or else ${second}.`,
    );
  if (isOwn && !hasOwnLog(usual)) {
    config.warnWithError(
      `storePathRootDir is not set: using ${former}, which holds this broker's data and may be emptied at a ` +
        "reboot. Stop the broker, move that directory, and set storePathRootDir.",
    );
    return former;
  }
  if (isOwn || (!hasOwnLog(usual) && (hasOwnLog(former) || hasApacheLog(former)))) {
    const owner = identity === undefined ? "an unknown broker" : `${identity.node} of ${identity.group}`;
    const why = `${former}, the default of earlier releases, holds data of ${owner}.`;
    choose(why, former, `storePathRootDir=${usual}`);
  } else if (!hasOwnLog(usual) && hasApacheLog(usual))
    choose(
      `${usual} holds a RocketMQ commit log, which this broker would import.`,
      usual,
      "another directory",
    );
  else if (config.isEmpty && !hasOwnLog(usual))
    config.problem(`${config.file} sets no key. Set at least storePathRootDir; conf/dledger has examples.`);
  else config.warn(`storePathRootDir is not set: using ${usual}`);
  return usual;
}
