import * as fs from "node:fs";
import * as path from "node:path";
import type { Identity } from "../../core/storage/format/identity.ts";
import { decodeIdentity } from "../../core/storage/format/identity.ts";
import { readSmallFile } from "../base/read-file.ts";
import type { ApacheConfig } from "../config/apache-config.ts";
import type { Machine } from "../config/machine.ts";

type Config = Pick<
  ApacheConfig<"storePathRootDir" | "storePathCommitLog" | "storePathDLedgerCommitLog">,
  "file" | "isEmpty" | "value" | "has" | "named" | "refuse" | "foundData" | "problems" | "warnings"
>;

interface Member {
  /** `brokerName`. */
  readonly name: string;
  /** `dLegerSelfId`. */
  readonly self: string;
}

const identityBytesMax = 65_536;

function namesIn(directory: string): readonly string[] {
  try {
    return fs.readdirSync(directory);
  } catch (error) {
    // Assume that a directory that cannot be listed holds data.
    return (error as NodeJS.ErrnoException).code === "ENOENT" ? [] : ["quorumlog"];
  }
}

const hasOwnLog = (root: string): boolean => namesIn(root).includes("quorumlog");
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
    ? config.value("storePathRootDir")
    : defaultDirectory(config, member, machine);
  for (const key of ["storePathCommitLog", "storePathDLedgerCommitLog"] as const) {
    const named = config.value(key);
    if (directory === "" || named === "" || path.relative(directory, named).split(path.sep)[0] !== "..")
      continue;
    const fact = `New messages are stored in ${directory} (storePathRootDir).`;
    const isImported = key === "storePathCommitLog" && namesIn(named).some((name) => /^\d{20}$/.test(name));
    if (hasOwnLog(directory) || isImported) config.warnings.push(`${config.named(key)}. ${fact}`);
    else
      config.refuse(
        key,
        `${fact} Set storePathRootDir to a directory on the intended disk, and remove this line.`,
      );
  }
  return { directory, commitLog: config.value("storePathCommitLog") || path.join(directory, "commitlog") };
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
    config.foundData(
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
    config.problems.push(
      `${config.file} sets no key. Set at least storePathRootDir; conf/dledger has examples.`,
    );
  else config.warnings.push(`storePathRootDir is not set: using ${usual}`);
  return usual;
}
