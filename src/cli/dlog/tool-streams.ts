import { compareDlsn, dlsnText, firstDlsn } from "../../core/stream/dlsn.ts";
import { deleteStream, truncateStream } from "../../core/stream/stream-removal.ts";
import { countRecords } from "../../core/stream/stream-scan.ts";
import { promisedTask } from "../../prod/platform/process/promised.ts";
import { UsageError } from "../../prod/platform/process/usage-error.ts";
import { confirm } from "../command/confirm.ts";
import { printError } from "../command/report.ts";
import { write } from "../log/log-output.ts";
import {
  force,
  ignoredForce,
  parseDlsn,
  stream,
  type ToolCommand,
  uri,
  withStore,
  withStream,
} from "./tool-command.ts";

const streamsMax = 100_000;
/** The number of streams created in parallel. */
const createConcurrency = 32;

/** Expands `-r PREFIX -e EXPRESSION`: an inclusive range, or a list. */
export function namesOf(prefix: string, expression: string): readonly string[] {
  const range = /^(\d{1,15})-(\d{1,15})$/.exec(expression);
  if (range === null) return expression.split(",").map((suffix) => prefix + suffix.trim());
  const [first, last] = [Number(range[1]), Number(range[2])];
  if (last < first || last - first >= streamsMax)
    throw new UsageError(`-e is ${expression}; allowed: an ascending range of at most ${streamsMax} streams`);
  return Array.from({ length: last - first + 1 }, (_, at) => `${prefix}${first + at}`);
}

const prefix = { short: "r", long: "prefix", value: "text", about: "the prefix of their names" };
const expression = {
  short: "e",
  long: "expression",
  value: "0-10 or a,b,c",
  about: "the suffixes: an inclusive range, or a list",
};
const before = {
  short: "dlsn",
  long: "dlsn",
  value: "segment,entry,slot",
  about: "the first record to keep, as 2,0,0; required",
};

/** Commands that create, list, truncate and delete streams. */
export const streamCommands: { readonly [name: string]: ToolCommand } = {
  create: {
    about: "create streams",
    options: [uri, prefix, expression, force],
    async run(args) {
      const { options } = args;
      const suffixes = options.get("e");
      if (suffixes === undefined) throw new UsageError("-e is required");
      const names = namesOf(options.get("r") ?? "", suffixes);
      return await withStore(args, async (store, cluster) => {
        // Fails if the namespace is not bound to a bookie cluster.
        await cluster.open();
        const question = `You are going to create streams : [${names.join(", ")}]`;
        if (!options.has("f") && !(await confirm(question, "-f"))) return false;
        for (let from = 0; from < names.length; from += createConcurrency)
          await Promise.all(
            names.slice(from, from + createConcurrency).map((name) => promisedTask(store.create(name))),
          );
        return true;
      });
    },
  },
  list: {
    about: "list the streams of a namespace",
    options: [uri, ignoredForce],
    run: (args) =>
      withStore(args, async (store) => {
        for (const name of await promisedTask(store.list())) await write(`${name}\n`);
        return true;
      }),
  },
  delete: {
    about: "delete a stream with all its records",
    options: [uri, stream, force],
    run: (args) =>
      withStream(args, async (ports, name, run) => {
        const { all } = await run(ports.store.read(name));
        const question = `Delete stream ${name} with its ${all.length} log segments?`;
        if (!args.options.has("f") && !(await confirm(question, "-f"))) return false;
        await run(deleteStream(ports, name));
        return true;
      }),
  },
  truncate_stream: {
    about: "delete a stream's records before a DLSN",
    options: [uri, stream, before, force],
    async run(args) {
      const at = args.options.get("dlsn");
      if (at === undefined) throw new UsageError("-dlsn is required");
      const dlsn = parseDlsn(at, "-dlsn");
      return await withStream(args, async (ports, name, run) => {
        const { all } = await run(ports.store.read(name));
        // An in-progress segment is never truncated.
        const open = all.find(({ completed }) => completed === undefined);
        const end = open === undefined ? dlsn : { segment: open.sequence, entryId: 0, slot: 0 };
        const isOpen = compareDlsn(end, dlsn) < 0;
        const count = await run(countRecords(ports, all, firstDlsn, isOpen ? end : dlsn));
        const question = `Truncate stream ${name} before ${dlsnText(dlsn)}? Its readers lose ${count} records.`;
        if (!args.options.has("f") && !(await confirm(question, "-f"))) return false;
        await run(truncateStream(ports, name, dlsn));
        if (isOpen) printError(`Records of log segment ${end.segment} were kept: it is still being written.`);
        return true;
      });
    },
  },
};
