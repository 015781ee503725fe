import { LogError } from "../../core/base/errors.ts";
import { isAbsent } from "../../core/io/current-metadata.ts";
import type { Metadata } from "../../core/io/metadata.ts";
import { bookieIds, readBookie } from "../../core/ledger/metadata/registration.ts";
import { promised, promisedTask } from "../../prod/platform/process/promised.ts";
import { UsageError } from "../../prod/platform/process/usage-error.ts";
import type { BookieSettings } from "../../prod/servers/bookie/bookie-config.ts";
import {
  formatBookie,
  formatMetadata,
  holdsData,
  initCluster,
  withMetadata,
} from "../../prod/servers/bookie/cluster-tools.ts";
import { confirm } from "../command/confirm.ts";
import type { DashArguments } from "../command/options.ts";
import { printError } from "../command/report.ts";
import type { BkCommand } from "./bk-command.ts";

type Options = DashArguments["options"];

const print = (text: string): void => void process.stdout.write(`${text}\n`);

const nonInteractive = {
  short: "n",
  long: "nonInteractive",
  about: "do not prompt; requires -f if there is existing data",
};

/** Commands that format a bookie cluster and list its bookies. */
export const clusterCommands: { readonly [name: string]: BkCommand } = {
  metaformat: {
    about: "format the cluster's metadata",
    options: [nonInteractive, { short: "f", long: "force", about: "discard the existing cluster" }],
    run: ({ settings }, { options }) =>
      withMetadata(settings, (metadata) => metaformat(metadata, settings, options)),
  },
  initnewcluster: {
    about: "create the metadata of a new cluster; unlike metaformat, this never deletes anything",
    options: [],
    run: ({ settings }) => withMetadata(settings, (metadata) => initnewcluster(metadata, settings)),
  },
  bookieformat: {
    about: "empty this bookie's directories",
    options: [
      nonInteractive,
      { short: "f", long: "force", about: "delete the existing data" },
      { short: "d", long: "deleteCookie", about: "also delete this bookie's cookie from the metadata" },
    ],
    run: ({ settings }, { options }) => bookieformat(settings, options),
  },
  listbookies: {
    about: "list the running bookies",
    options: [
      { short: "rw", long: "readwrite", about: "writable bookies" },
      { short: "ro", long: "readonly", about: "read-only bookies" },
      { short: "a", long: "all", about: "both" },
    ],
    run: ({ settings }, { options }) =>
      withMetadata(settings, (metadata) => listbookies(metadata, settings, options)),
  },
};

async function metaformat(
  metadata: Metadata,
  { ledgersRoot }: BookieSettings,
  options: Options,
): Promise<boolean> {
  const exists = async (path: string): Promise<boolean> => !(await promisedTask(isAbsent(metadata, path)));
  const parent = ledgersRoot.slice(0, ledgersRoot.lastIndexOf("/")) || "/";
  if (!(await exists(parent)))
    throw new LogError(
      "bad-configuration",
      `${ledgersRoot} (zkLedgersRootPath) has no parent: create ${parent} with zkshell first`,
    );
  if ((await exists(ledgersRoot)) && !options.has("f")) {
    if (options.has("n")) {
      printError(`${ledgersRoot} exists; -f formats it anyway`);
      return false;
    }
    if (!(await confirm("Are you sure to format bookkeeper metadata ?", "-n -f"))) return false;
  }
  await promisedTask(formatMetadata(metadata, ledgersRoot));
  return true;
}

async function initnewcluster(metadata: Metadata, { ledgersRoot }: BookieSettings): Promise<boolean> {
  const instanceId = await promisedTask(initCluster(metadata, ledgersRoot));
  if (instanceId === undefined) printError(`${ledgersRoot} already exists. Nothing was changed.`);
  else print(`Created a cluster at ${ledgersRoot} with instance id ${instanceId}.`);
  return instanceId !== undefined;
}

async function bookieformat(settings: BookieSettings, options: Options): Promise<boolean> {
  if (holdsData(settings) && !options.has("f")) {
    if (options.has("n")) {
      printError("there is data; -f deletes it anyway");
      return false;
    }
    if (!(await confirm("Are you sure to format Bookie data..?", "-n -f"))) return false;
  }
  await formatBookie(settings);
  if (!options.has("d")) return true;
  const cookie = `${settings.ledgersRoot}/cookies/${settings.id}`;
  await withMetadata(settings, (metadata) => promised<void>((done) => metadata.remove(cookie, -1, done)));
  return true;
}

async function listbookies(
  metadata: Metadata,
  { ledgersRoot }: BookieSettings,
  options: Options,
): Promise<boolean> {
  const selected = ["rw", "ro", "a"].filter((one) => options.has(one));
  if (selected.length !== 1) throw new UsageError("specify exactly one of -rw, -ro and -a");
  const { writable, readOnly } = await promisedTask(bookieIds(metadata, ledgersRoot));
  const wanted = { rw: writable, ro: readOnly, a: [...writable, ...readOnly] }[
    selected[0] as "rw" | "ro" | "a"
  ];
  for (const id of wanted) {
    const bookie = await promisedTask(readBookie(metadata, ledgersRoot, id));
    if (bookie !== undefined)
      print(`${id}  ${bookie.readOnly ? "read-only" : "read-write"}  ${bookie.address}`);
  }
  if (wanted.length === 0) printError("No bookie exists!");
  return true;
}
