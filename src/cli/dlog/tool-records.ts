import type { Task } from "../../core/base/task.ts";
import { compareDlsn, type Dlsn, dlsnText, firstDlsn } from "../../core/stream/dlsn.ts";
import { recordsDeleted } from "../../core/stream/fault.ts";
import { oldestPosition } from "../../core/stream/segment.ts";
import {
  countRecords,
  type ScanFrom,
  type ScannedRecord,
  scanStream,
} from "../../core/stream/stream-scan.ts";
import { escapeControls } from "../../prod/platform/process/escape-controls.ts";
import { UsageError } from "../../prod/platform/process/usage-error.ts";
import { awaited } from "../../prod/servers/bookie/cluster-tools.ts";
import type { DashArguments } from "../command/options.ts";
import { printError } from "../command/report.ts";
import { dataFields, write } from "../log/log-output.ts";
import {
  ignoredForce,
  json,
  numberOf,
  parseDlsn,
  stream,
  type ToolCommand,
  uri,
  withStream,
} from "./tool-command.ts";

const limitDefault = 100;
const afterLast: Dlsn = { segment: Number.MAX_SAFE_INTEGER, entryId: 0, slot: 0 };

const dumpOptions = [
  uri,
  stream,
  {
    short: "o",
    long: "offset",
    value: "transaction id",
    about: "begin at the first record with at least this id",
  },
  { short: "n", long: "seqno", value: "number", about: "begin in this log segment" },
  { short: "e", long: "eid", value: "number", about: "with -n: at this entry; 0 by default" },
  { short: "t", long: "slot", value: "number", about: "with -n: at this record of the entry; 0 by default" },
  {
    short: "l",
    long: "limit",
    value: "number",
    about: `the maximum number of records; ${limitDefault} by default`,
  },
  { short: "x", long: "hex", about: "show payloads as hexadecimal digits" },
  { short: "sp", long: "skip-payload", about: "omit payloads" },
  json,
  ignoredForce,
];

function startOf(args: DashArguments): ScanFrom {
  const { options } = args;
  const txid = options.get("o");
  const [segment, entryId = 0, slot = 0] = ["n", "e", "t"].map((name) => numberOf(args, name));
  if (txid !== undefined) {
    if (!/^-?\d{1,19}$/.test(txid))
      throw new UsageError(`-o is ${JSON.stringify(txid)}; allowed: a whole number`);
    if (segment !== undefined) throw new UsageError("-o and -n are mutually exclusive");
    return { txid: BigInt(txid) };
  }
  if (segment === undefined && (options.has("e") || options.has("t")))
    throw new UsageError("-e and -t need -n, the log segment");
  return { dlsn: segment === undefined ? firstDlsn : { segment, entryId, slot } };
}

function recordText(
  { dlsn, txid, payload, sequenceId }: ScannedRecord,
  options: DashArguments["options"],
): string {
  if (options.has("json")) {
    const data = options.has("sp") ? { bytes: payload.length } : dataFields(payload);
    return `${JSON.stringify({ dlsn, txid: String(txid), sequenceId, ...data })}\n`;
  }
  const head = `Record (txn = ${txid}, bytes = ${payload.length}, dlsn = ${dlsnText(dlsn)}, sequence id = ${sequenceId})\n`;
  if (options.has("sp")) return head;
  const { data, encoding } = dataFields(payload);
  const text = encoding === undefined ? escapeControls(data) : `base64:${data}`;
  return `${head}${options.has("x") ? Buffer.from(payload).toString("hex") : text}\n\n`;
}

async function dump(args: DashArguments): Promise<boolean> {
  const from = startOf(args);
  const limit = numberOf(args, "l") ?? limitDefault;
  return await withStream(args, async (ports, name, run) => {
    let count = 0;
    function* show(records: readonly ScannedRecord[]): Task<boolean> {
      const shown = records.slice(0, limit - count);
      count += shown.length;
      yield* awaited(write(shown.map((record) => recordText(record, args.options)).join("")));
      return count < limit;
    }
    const { all } = await run(ports.store.read(name));
    const oldest = oldestPosition(all);
    if (args.options.has("n") && "dlsn" in from && compareDlsn(from.dlsn, oldest) < 0)
      throw recordsDeleted(name, from.dlsn, oldest);
    if (limit > 0) await run(scanStream(ports, name, all, from, show));
    printError(
      count < limit
        ? `${count} records; reached the current end of the stream`
        : `${count} records; use -l for more`,
    );
    return true;
  });
}

async function count(args: DashArguments): Promise<boolean> {
  const [start, end, ...more] = args.rest;
  if (start === undefined || more.length > 0)
    throw new UsageError("specify one or two DLSNs, such as 1,0,0 2,0,0");
  const from = parseDlsn(start, "the first DLSN");
  const to = end === undefined ? undefined : parseDlsn(end, "the second DLSN");
  if (to !== undefined && compareDlsn(from, to) > 0) throw new UsageError(`${end} is before ${start}`);
  // The end is inclusive.
  const before = to === undefined ? afterLast : { ...to, slot: to.slot + 1 };
  return await withStream(args, async (ports, name, run) => {
    const { all } = await run(ports.store.read(name));
    await write(`${await run(countRecords(ports, all, from, before))}\n`);
    return true;
  });
}

/** Commands that read records. */
export const recordCommands: { readonly [name: string]: ToolCommand } = {
  dump: { about: "show a stream's current records", options: dumpOptions, run: dump },
  count: {
    about: "count the records between two DLSNs, inclusive, or to the end",
    rest: "<start> [<end>]",
    options: [uri, stream, ignoredForce],
    run: count,
  },
};
