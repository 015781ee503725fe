import { Command, InvalidArgumentError, Option } from "commander";
import { compareDlsn, type Dlsn } from "../../core/stream/dlsn.ts";
import { parseNamespaceUri } from "../../core/stream/namespace-uri.ts";
import { recordBytesMax } from "../../core/stream/record.ts";
import { checkNewName } from "../../core/stream/stream-name.ts";
import { optionsOf } from "../../prod/clients/common/cluster-access.ts";
import { commandAccess } from "../../prod/clients/common/command-access.ts";
import { StreamClient } from "../../prod/clients/streams/stream-client.ts";
import { formatDlsn, parseDlsn } from "../../prod/clients/streams/stream-input.ts";
import { CommandFault, commandFaultOf } from "../../prod/platform/process/command-fault.ts";
import { escapeControls } from "../../prod/platform/process/escape-controls.ts";
import {
  type AppendSource,
  type SourceValues,
  sourceOf,
  withClientOptions,
  withSourceOptions,
} from "../command/client-options.ts";
import { type Finish, runActions, wholeNumber } from "../command/commander.ts";
import { dataFields } from "../log/log-output.ts";
import { namespaceOption } from "./addresses.ts";
import { appendLines, readItem } from "./append-each.ts";
import { withClusterOptions } from "./cluster-options.ts";
import { dataText } from "./output.ts";
import { type ClientRun, exitCodesHelp, runClient } from "./run.ts";

/** How long a failed append looks for the reason. */
const probeMsMax = 2_000;

type Start = "start" | "last" | "end" | Dlsn;

interface AppendValues extends SourceValues {
  readonly txid?: bigint;
}

interface TailValues {
  readonly from?: Start;
  readonly after?: string;
  readonly count?: number;
  readonly follow?: boolean;
}

/** `quorumlog stream`. @returns the exit code. */
export function streamCommand(args: readonly string[]): Promise<number> {
  return runActions(streamProgram, args);
}

function position(text: string): Dlsn {
  try {
    return parseDlsn(text);
  } catch {
    throw new InvalidArgumentError("Allowed: a position as `append` and `tail` print it, such as 1:0:0.");
  }
}

/** Keeps the text, because a record's `position` has more than the DLSN. */
function savedPosition(text: string): string {
  position(text);
  return text;
}

function start(text: string): Start {
  return text === "start" || text === "last" || text === "end" ? text : position(text);
}

function txid(text: string): bigint {
  if (/^\d{1,19}$/.test(text) && BigInt(text) < 2n ** 63n) return BigInt(text);
  throw new InvalidArgumentError("Allowed: a whole number from 0, below 2^63.");
}

function newNames(name: string, names: readonly string[] = []): readonly string[] {
  try {
    checkNewName(name);
  } catch (error) {
    throw new InvalidArgumentError((error as Error).message);
  }
  return [...names, name];
}

export function streamProgram(finish: Finish = () => undefined): Command {
  const program = new Command("quorumlog stream")
    .description("A stream is a named log. It is written through a write proxy and stored on bookies.")
    .addHelpText("after", exitCodesHelp);
  const define = (name: string, summary: string): Command =>
    withClusterOptions(
      withClientOptions(program.command(name).description(summary).addOption(namespaceOption())),
    );
  const named = (name: string, summary: string): Command =>
    define(name, summary).argument("<name>", "the stream");
  const act = async (
    command: Command,
    work: (run: ClientRun, client: StreamClient) => Promise<void>,
  ): Promise<void> => finish(await runClient(command, (run) => withClient(run, command, work)));

  define("create", "Create streams. It is safe to repeat.")
    .argument("<name...>", "the streams", newNames)
    .action((names: readonly string[], _, command: Command) =>
      act(command, async (run, client) => {
        for (const stream of names) {
          const created = await client.create(stream, run.options);
          await run.print({ stream, created }, created ? `created ${stream}` : `${stream} already exists`);
        }
      }),
    );
  define("list", "List the streams.").action((_, command: Command) =>
    act(command, async (run, client) => {
      for (const stream of await client.list(run.options))
        await run.print({ stream }, escapeControls(stream));
    }),
  );
  withSourceOptions(named("append", "Append a record, or many with --lines."), "record")
    .option("--txid <n>", "the transaction id, which must not decrease (default: the time in ms)", txid)
    .action((stream: string, text: string | undefined, values: AppendValues, command: Command) => {
      const source = sourceOf(text, values, command);
      return act(command, (run, client) =>
        append(run, client, stream, source, values).catch(async (error: unknown) => {
          throw await withBookieProblem(run, client, stream, commandFaultOf(error));
        }),
      );
    });
  named("tail", "Read a stream's records, with their positions.")
    .option("--from <position>", "the first record: a position, start, last or end (default: start)", start)
    .addOption(
      new Option("--after <position>", "resume after this record").argParser(savedPosition).conflicts("from"),
    )
    .option("--count <n>", "stop after n records", wholeNumber(1))
    .option("-f, --follow", "wait for new records")
    .action((stream: string, values: TailValues, command: Command) =>
      act(command, (run, client) => tail(run, client, stream, values)),
    );
  named("truncate", "Permanently remove the records before a position, except those of the open segment.")
    .requiredOption("--before <position>", "the first record to keep", position)
    .option("-y, --yes", "do not ask for confirmation")
    .action((stream: string, { before }: { before: Dlsn }, command: Command) =>
      act(command, (run, client) => truncate(run, client, stream, before)),
    );
  named("delete", "Delete a stream with all its records.")
    .option("-y, --yes", "do not ask for confirmation")
    .action((stream: string, _, command: Command) =>
      act(command, async (run, client) => {
        await run.confirm(`Delete stream ${stream} with all its records?`);
        if (!(await client.delete(stream, run.options)))
          throw new CommandFault("no-such-stream", `stream ${stream} does not exist`);
        await run.print({ stream, deleted: true }, `deleted ${stream}`);
      }),
    );
  return program;
}

async function withClient(
  run: ClientRun,
  command: Command,
  work: (run: ClientRun, client: StreamClient) => Promise<void>,
): Promise<void> {
  const { namespace } = command.opts<{ namespace: string }>();
  await run.reach(parseNamespaceUri(namespace).servers.split(","), "metadata server", "--namespace");
  const client = new StreamClient({ namespace, ...optionsOf(commandAccess()) });
  try {
    await work(run, client);
  } finally {
    await client.close();
  }
}

async function append(
  run: ClientRun,
  client: StreamClient,
  stream: string,
  source: AppendSource,
  values: AppendValues,
): Promise<void> {
  const options = { ...run.options, ...(values.txid !== undefined && { txid: values.txid }) };
  const one = async (data: Uint8Array): Promise<string> =>
    formatDlsn(await client.append(stream, data, options));
  if (values.lines !== true) {
    const at = await one(await readItem(run, source));
    return await run.print({ stream, position: at }, `appended at ${at}`);
  }
  const isTooLarge = (data: Uint8Array): boolean => data.length > recordBytesMax;
  const { count, first = null, last = null } = await appendLines(run, source, "records", one, isTooLarge);
  const span = count === 0 ? "" : `, from ${first} to ${last}`;
  await run.print({ stream, records: count, first, last }, `appended ${count} records${span}`);
}

/** A proxy that waits for its bookies sends its client nothing, but a read finds out which ones are down. */
async function withBookieProblem(
  { signal }: ClientRun,
  client: StreamClient,
  stream: string,
  fault: CommandFault,
): Promise<CommandFault> {
  if (fault.code !== "timeout" && fault.code !== "outcome-unknown") return fault;
  const probe = client.tail(stream, {
    from: "last",
    follow: false,
    recover: false,
    timeoutMs: probeMsMax,
    signal,
  });
  const problem = await probe.next().then(() => undefined, commandFaultOf);
  await probe.return();
  if (problem?.code !== "unavailable") return fault;
  return new CommandFault(fault.code, `${fault.message}\nA read fails too: ${problem.message}`, fault.retry);
}

async function tail(run: ClientRun, client: StreamClient, stream: string, values: TailValues): Promise<void> {
  const { from = "start", after, follow = false } = values;
  let left = values.count ?? Number.POSITIVE_INFINITY;
  const options = { ...(after === undefined ? { from } : { after }), follow, ...run.options };
  for await (const record of client.tail(stream, options)) {
    const at = formatDlsn(record.dlsn);
    await run.print(
      { position: at, txid: String(record.txid), ...dataFields(record.data) },
      `${at.padEnd(12)}  ${dataText(record.data)}`,
    );
    left -= 1;
    if (left === 0) break;
  }
}

async function truncate(run: ClientRun, client: StreamClient, stream: string, wanted: Dlsn): Promise<void> {
  await run.confirm(`Permanently remove the records of ${stream} before ${formatDlsn(wanted)}?`);
  const reached = await client.truncate(stream, wanted, run.options);
  const before = formatDlsn(reached);
  if (compareDlsn(reached, wanted) < 0)
    process.stderr.write(`The records from ${before} on were kept: their segment is still being written.\n`);
  await run.print({ stream, before }, `truncated ${stream} before ${before}`);
}
