import { second } from "../../core/base/units.ts";
import { enrolledBookies } from "../../core/ledger/admin/cookies.ts";
import { checkSanity } from "../../core/ledger/admin/sanity-check.ts";
import type { BookieId } from "../../core/ledger/metadata/ledger-metadata.ts";
import { bookieIds } from "../../core/ledger/metadata/registration.ts";
import { decommissioningPath, isSwitchSet } from "../../core/ledger/metadata/switches.ts";
import { freeDiskSpace, totalDiskCapacity } from "../../core/ledger/protocol/request.ts";
import { callBookie } from "../../core/ledger/repair/copies.ts";
import { LedgerTools } from "../../prod/maintenance/ledgers/ledger-tools.ts";
import { escapeControls } from "../../prod/platform/process/escape-controls.ts";
import type { DashArguments } from "../command/options.ts";
import { printError } from "../command/report.ts";
import { table, write } from "../log/log-output.ts";
import { type BkCommand, type BkShell, integerOption } from "./bk-command.ts";

interface BookieInfo {
  readonly bookie: BookieId;
  readonly state: "read-write" | "read-only" | "not responding" | "access denied" | "down";
  readonly decommissioning: boolean;
  readonly freeBytes: number | null;
  readonly totalBytes: number | null;
}

/** Commands that ask the bookies themselves. */
export const healthCommands: { readonly [name: string]: BkCommand } = {
  bookieinfo: {
    about: "show the state and disk space of every bookie, running or not",
    options: [{ short: "json", long: "json", about: "one JSON object per bookie" }],
    run: ({ settings }, args) => LedgerTools.use(settings, (tools) => bookieinfo(tools, args)),
  },
  bookiesanity: {
    about: "write a temporary ledger to this bookie, and read it back",
    options: [
      { short: "e", long: "entries", value: "number", about: "the number of entries; 10 by default" },
      { short: "t", long: "timeout", value: "seconds", about: "the timeout of each request; 5 by default" },
    ],
    run: (shell, args) => LedgerTools.use(shell.settings, (tools) => bookiesanity(tools, shell, args)),
  },
};

async function bookieinfo(tools: LedgerTools, { options }: DashArguments): Promise<boolean> {
  const { port, root } = tools.store;
  const { writable, readOnly } = await tools.run(bookieIds(port, root));
  const all = [
    ...new Set([...writable, ...readOnly, ...(await tools.run(enrolledBookies(tools.store)))]),
  ].sort();
  const infoOf = async (bookie: BookieId): Promise<BookieInfo> => {
    const mode = writable.includes(bookie) ? "read-write" : readOnly.includes(bookie) ? "read-only" : "down";
    const request = { type: "bookie-info" as const, requested: freeDiskSpace | totalDiskCapacity };
    const response =
      mode === "down" ? undefined : await tools.run(callBookie(tools.context, bookie, request));
    const info = response?.type === "bookie-info" && response.status === "EOK" ? response : undefined;
    const failure = response?.status === "EUA" ? "access denied" : "not responding";
    return {
      bookie,
      state: info === undefined && mode !== "down" ? failure : mode,
      decommissioning: await tools.run(isSwitchSet(port, root, decommissioningPath(bookie))),
      freeBytes: info?.freeDiskSpace ?? null,
      totalBytes: info?.totalDiskCapacity ?? null,
    };
  };
  const infos = await Promise.all(all.map(infoOf));
  if (options.has("json")) for (const info of infos) await write(`${JSON.stringify(info)}\n`);
  else if (infos.length === 0) printError("The cluster has no bookies.");
  else await write(`${infoTable(infos)}\n`);
  return infos.every(({ state }) => state !== "not responding" && state !== "access denied");
}

function infoTable(infos: readonly BookieInfo[]): string {
  const size = (bytes: number | null): string =>
    bytes === null ? "" : `${(bytes / 2 ** 30).toFixed(2)} GiB`;
  const sum = (key: "freeBytes" | "totalBytes"): number =>
    infos.reduce((bytes, info) => bytes + (info[key] ?? 0), 0);
  const rows = infos.map(({ bookie, state, decommissioning, freeBytes, totalBytes }) => [
    escapeControls(bookie),
    decommissioning ? `${state}, decommissioning` : state,
    size(freeBytes),
    size(totalBytes),
  ]);
  return table(
    ["bookie", "state", "free", "total"],
    [...rows, ["all", "", size(sum("freeBytes")), size(sum("totalBytes"))]],
  );
}

async function bookiesanity(
  tools: LedgerTools,
  { settings }: BkShell,
  args: DashArguments,
): Promise<boolean> {
  const entries = integerOption(args, "e", 10, 1);
  const limits = { ...tools.context.limits, readTimeout: integerOption(args, "t", 5, 1) * second };
  await tools.run(checkSanity({ ...tools.context, limits }, settings.id, entries));
  await write(`Bookie ${settings.id} stored and returned ${entries} entries.\n`);
  return true;
}
