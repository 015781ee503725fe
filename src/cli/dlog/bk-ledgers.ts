import * as fs from "node:fs";
import type { Task } from "../../core/base/task.ts";
import type { LedgerMetadata } from "../../core/ledger/metadata/ledger-metadata.ts";
import { decodeLedgerMetadata, encodeLedgerMetadata } from "../../core/ledger/metadata/metadata-codec.ts";
import { LedgerTools } from "../../prod/maintenance/ledgers/ledger-tools.ts";
import { CommandFault } from "../../prod/platform/process/command-fault.ts";
import { escapeControls } from "../../prod/platform/process/escape-controls.ts";
import { UsageError } from "../../prod/platform/process/usage-error.ts";
import { awaited } from "../../prod/servers/bookie/cluster-tools.ts";
import { base64, metadataJson } from "../client/ledger-json.ts";
import { confirm } from "../command/confirm.ts";
import type { DashArguments } from "../command/options.ts";
import { printError } from "../command/report.ts";
import { dataFields, write } from "../log/log-output.ts";
import { type BkCommand, type BkShell, integerOption, ledgerIdOf, ledgerIdText } from "./bk-command.ts";
import { simpletest } from "./bk-simpletest.ts";

const ledger = { short: "l", long: "ledgerid", value: "id", about: "the ledger; required" };
const json = { short: "json", long: "json", about: "one JSON object per line" };

/** In BookKeeper's format. */
function metadataText(metadata: LedgerMetadata): string {
  const { fragments, customMetadata, digestType, password, state } = metadata;
  const fields = [
    `formatVersion=${metadata.formatVersion}`,
    `ensembleSize=${metadata.ensembleSize}`,
    `writeQuorumSize=${metadata.writeQuorumSize}`,
    `ackQuorumSize=${metadata.ackQuorumSize}`,
    `state=${state}`,
    ...(state === "CLOSED" ? [`length=${metadata.length}`, `lastEntryId=${metadata.lastEntryId}`] : []),
    ...(digestType === undefined ? [] : [`digestType=${digestType}`]),
    ...(password === undefined ? [] : [`password=base64:${base64(password)}`]),
    `ensembles={${fragments.map(({ firstEntryId, bookies }) => `${firstEntryId}=[${bookies.join(", ")}]`).join(", ")}}`,
    `customMetadata={${[...customMetadata].map(([key, value]) => `${escapeControls(key)}=base64:${base64(value)}`).join(", ")}}`,
  ];
  return `LedgerMetadata{${fields.join(", ")}}`;
}

async function listledgers({ settings, idFormat }: BkShell, { options }: DashArguments): Promise<boolean> {
  const bookie = options.get("bookieid");
  const needsMetadata = options.has("m") || bookie !== undefined;
  await LedgerTools.use(settings, async (tools) => {
    function* show(ids: readonly bigint[]): Task<void> {
      for (const id of ids) {
        const metadata = needsMetadata ? yield* tools.metadataOf(id) : undefined;
        // Skip ledgers that were deleted in the meantime, or that are on other bookies.
        if (needsMetadata && metadata === undefined) continue;
        if (bookie !== undefined && !metadata?.fragments.some(({ bookies }) => bookies.includes(bookie)))
          continue;
        const shown = options.has("m") ? metadata : undefined;
        const ledgerId = ledgerIdText(id, idFormat);
        if (options.has("json"))
          yield* awaited(write(`${JSON.stringify({ ledgerId, ...(shown && metadataJson(shown)) })}\n`));
        else yield* awaited(write(`ledgerID: ${ledgerId}\n${shown ? `${metadataText(shown)}\n` : ""}`));
      }
    }
    await tools.run(tools.store.list(show));
  });
  return true;
}

/** Reads a file written by -dumptofile. */
function metadataIn(file: string): LedgerMetadata {
  const data = fs.readFileSync(file);
  try {
    return decodeLedgerMetadata(data);
  } catch (cause) {
    throw new CommandFault(
      "unreadable-input",
      `${file} does not contain ledger metadata: ${(cause as Error).message}`,
    );
  }
}

async function ledgermetadata({ settings, idFormat }: BkShell, { options }: DashArguments): Promise<boolean> {
  const id = ledgerIdOf(options.get("l"), idFormat);
  const source = options.get("restorefromfile");
  const target = options.get("dumptofile");
  if (source !== undefined && target !== undefined)
    throw new UsageError("-dumptofile and -restorefromfile are mutually exclusive");
  if (source === undefined && options.has("update")) throw new UsageError("-update needs -restorefromfile");
  const restored = source === undefined ? undefined : metadataIn(source);
  return await LedgerTools.use(settings, async (tools) => {
    const ledgerId = ledgerIdText(id, idFormat);
    if (restored !== undefined) {
      const version = await tools.run(tools.versionOf(id));
      if (version !== undefined && !options.has("update")) {
        printError(`ledger ${ledgerId} exists; -update replaces its metadata`);
        return false;
      }
      await tools.run(tools.restore(id, restored, version));
      return true;
    }
    const known = await tools.run(tools.metadataOf(id));
    if (known === undefined) {
      printError(`there is no ledger ${ledgerId}`);
      return false;
    }
    if (target !== undefined) fs.writeFileSync(target, encodeLedgerMetadata(known));
    else if (options.has("json")) await write(`${JSON.stringify({ ledgerId, ...metadataJson(known) })}\n`);
    else await write(`ledgerID: ${ledgerId}\n${metadataText(known)}\n`);
    return true;
  });
}

async function readledger(shell: BkShell, args: DashArguments): Promise<boolean> {
  const { options } = args;
  const id = ledgerIdOf(options.get("l"), shell.idFormat);
  const from = integerOption(args, "fe", 0);
  const to = integerOption(args, "le", Number.MAX_SAFE_INTEGER);
  if (to < from) throw new UsageError(`-le ${to} is before -fe ${from}`);
  const ledgerId = ledgerIdText(id, shell.idFormat);
  const range = { from, to, recover: options.has("r"), bookie: options.get("b") };
  await LedgerTools.use(shell.settings, async (tools) => {
    for await (const { entryId, payload } of tools.read(id, range)) {
      const { data, encoding } = dataFields(payload);
      if (options.has("json")) {
        await write(`${JSON.stringify({ ledgerId, entryId, ...dataFields(payload) })}\n`);
        continue;
      }
      await write(`--------- Lid=${ledgerId}, Eid=${entryId}, EntrySize=${payload.length} ---------\n`);
      if (!options.has("m")) continue;
      const text = encoding === undefined ? escapeControls(data) : `base64:${data}`;
      await write(`${shell.entryFormat === "hex" ? Buffer.from(payload).toString("hex") : text}\n`);
    }
  });
  return true;
}

async function deleteledger({ settings, idFormat }: BkShell, { options }: DashArguments): Promise<boolean> {
  const id = ledgerIdOf(options.get("l"), idFormat);
  const ledgerId = ledgerIdText(id, idFormat);
  if (!options.has("f") && !(await confirm(`Delete ledger ${ledgerId}?`, "-f"))) return false;
  return await LedgerTools.use(settings, async (tools) => {
    await tools.run(tools.store.prepareRemoval(id));
    const existed = await tools.run(tools.store.remove(id));
    if (!existed) printError(`there is no ledger ${ledgerId}`);
    return existed;
  });
}

/** Commands that inspect and change ledgers. */
export const ledgerCommands: { readonly [name: string]: BkCommand } = {
  listledgers: {
    about: "list the cluster's ledgers",
    options: [
      { short: "m", long: "meta", about: "show the metadata of each" },
      {
        short: "bookieid",
        long: "bookieid",
        value: "host:port",
        about: "only ledgers with entries on this bookie",
      },
      json,
    ],
    run: listledgers,
  },
  ledgermetadata: {
    about: "show the metadata of a ledger, save it or restore it",
    options: [
      ledger,
      {
        short: "dumptofile",
        long: "dumptofile",
        value: "file",
        about: "save it to a file instead of showing it",
      },
      {
        short: "restorefromfile",
        long: "restorefromfile",
        value: "file",
        about: "create the ledger's metadata from a file",
      },
      { short: "update", long: "update", about: "with -restorefromfile: replace existing metadata" },
      json,
    ],
    run: ledgermetadata,
  },
  readledger: {
    about: "show the entries of a ledger",
    options: [
      ledger,
      { short: "fe", long: "firstentryid", value: "number", about: "the first entry; 0 by default" },
      {
        short: "le",
        long: "lastentryid",
        value: "number",
        about: "the last entry; by default the ledger's last one",
      },
      { short: "m", long: "msg", about: "show the entries' payloads" },
      { short: "r", long: "force-recovery", about: "fence and close the ledger first" },
      { short: "b", long: "bookie", value: "host:port", about: "read only from this bookie" },
      json,
    ],
    run: readledger,
  },
  deleteledger: {
    about: "delete a ledger",
    options: [ledger, { short: "f", long: "force", about: "do not ask for confirmation" }],
    run: deleteledger,
  },
  simpletest,
};
