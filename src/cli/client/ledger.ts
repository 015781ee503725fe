import { Argument, Command, InvalidArgumentError } from "commander";
import type { Task } from "../../core/base/task.ts";
import { mebibyte } from "../../core/base/units.ts";
import type { LedgerMetadata } from "../../core/ledger/metadata/ledger-metadata.ts";
import { ledgerIdMax } from "../../core/ledger/metadata/ledger-path.ts";
import { refuseUnfinishedRestore } from "../../core/ledger/metadata/restore-marker.ts";
import { optionsOf } from "../../prod/clients/common/cluster-access.ts";
import { commandAccess } from "../../prod/clients/common/command-access.ts";
import { LedgerClient } from "../../prod/clients/ledgers/ledger-client.ts";
import type { CreateLedgerOptions } from "../../prod/clients/ledgers/ledger-options.ts";
import { LedgerTools } from "../../prod/maintenance/ledgers/ledger-tools.ts";
import { CommandFault, commandFaultOf } from "../../prod/platform/process/command-fault.ts";
import { zkTimeoutMs } from "../../prod/platform/process/defaults.ts";
import { escapeControls } from "../../prod/platform/process/escape-controls.ts";
import { type Host, hostsText, metadataOn } from "../../prod/platform/process/hosts.ts";
import { awaited, withMetadata } from "../../prod/servers/bookie/cluster-tools.ts";
import { ensureFormatted, isFormatted, notFormatted } from "../../prod/servers/write-proxy/provision.ts";
import {
  type AppendSource,
  type SourceValues,
  sourceOf,
  withClientOptions,
  withSourceOptions,
} from "../command/client-options.ts";
import { type Finish, runActions, wholeNumber } from "../command/commander.ts";
import { dataFields, write } from "../log/log-output.ts";
import { metadataOption, rootOption } from "./addresses.ts";
import { appendLines, readItem } from "./append-each.ts";
import { withClusterOptions } from "./cluster-options.ts";
import { metadataJson } from "./ledger-json.ts";
import { dataText } from "./output.ts";
import { type ProtectValues, protect, withProtectOptions } from "./protect.ts";
import { type ClientRun, exitCodesHelp, runClient } from "./run.ts";

interface Values {
  readonly hosts?: readonly Host[];
  readonly metadata: string;
  readonly root: string;
}

interface CreateValues extends Values, SourceValues {
  readonly password?: string;
  readonly ensemble?: number;
  readonly writeQuorum?: number;
  readonly ackQuorum?: number;
}

interface ReadValues extends Values {
  readonly password?: string;
  readonly from?: number;
  readonly to?: number;
  readonly follow?: boolean;
  readonly recover?: boolean;
}

/** `quorumlog ledger`. @returns the exit code. */
export function ledgerCommand(args: readonly string[]): Promise<number> {
  return runActions(ledgerProgram, args);
}

function ledgerId(text: string): bigint {
  if (/^\d{1,19}$/.test(text) && BigInt(text) <= ledgerIdMax) return BigInt(text);
  throw new InvalidArgumentError("Allowed: the id of a ledger, a whole number from 0.");
}

export function ledgerProgram(finish: Finish = () => undefined): Command {
  const program = new Command("quorumlog ledger")
    .description("A ledger is a log with a single writer, stored on bookies. Once closed, it never changes.")
    .addHelpText("after", exitCodesHelp);
  const define = (name: string, summary: string): Command =>
    withClientOptions(
      withClusterOptions(
        program.command(name).description(summary).addOption(metadataOption()).addOption(rootOption()),
      ),
    );
  const withId = (command: Command): Command =>
    command.addArgument(new Argument("<id>", "the ledger").argParser(ledgerId));
  const act = async (command: Command, work: (run: ClientRun) => Promise<void>): Promise<void> =>
    finish(
      await runClient(command, async (run) => {
        const { metadata, root } = command.opts<Values>();
        await run.reach(metadata.split(","), "metadata server", "--metadata");
        const check = (): Promise<boolean> =>
          withMetadata({ zkServers: metadata, zkTimeoutMs, timeoutMs: run.timeoutMs }, (one) =>
            isFormatted(one, root),
          );
        if (command.name() !== "format" && !(await run.limit("reads", check()))) throw notFormatted(root);
        await work(run);
      }),
    );
  const bookies = wholeNumber(1, 255);

  withSourceOptions(define("create", "Create a ledger, append to it, close it and print its id."), "entry")
    .option("--password <text>", "readers must give it (default: empty)")
    .option("--ensemble <n>", "the bookies that share the entries (default: 3)", bookies)
    .option("--write-quorum <n>", "how many store each entry (default: the ensemble)", bookies)
    .option("--ack-quorum <n>", "how many must sync each entry (default: a majority of those)", bookies)
    .action((text: string | undefined, values: CreateValues, command: Command) => {
      const source = sourceOf(text, values, command);
      return act(command, (run) => create(run, source, values));
    });
  define("list", "List the ledgers.").action((values: Values, command: Command) =>
    act(command, (run) => list(run, values)),
  );
  withId(define("info", "Show a ledger's state, quorums and bookies.")).action(
    (id: bigint, values: Values, command: Command) => act(command, (run) => info(run, id, values)),
  );
  withId(define("read", "Read a ledger's entries. Only --recover fences its writer."))
    .option("--from <n>", "the first entry (default: 0)", wholeNumber(0))
    .option("--to <n>", "the last entry", wholeNumber(0))
    .option("-f, --follow", "wait for new entries until the ledger is closed")
    .option("--password <text>", "the ledger's password (default: empty)")
    .option("--recover", "first fence the writer and close the ledger")
    .option("-y, --yes", "with --recover: do not ask for confirmation")
    .action((id: bigint, values: ReadValues, command: Command) => {
      if ((values.to ?? Number.POSITIVE_INFINITY) < (values.from ?? 0))
        command.error("error: --to is before --from");
      return act(command, (run) => read(run, id, values));
    });
  withId(define("delete", "Delete a ledger with all its entries."))
    .option("-y, --yes", "do not ask for confirmation")
    .action((id: bigint, values: Values, command: Command) => act(command, (run) => remove(run, id, values)));
  define("format", "Create the metadata of a new bookie cluster. It never erases an existing one.").action(
    (values: Values, command: Command) => act(command, (run) => format(run, values)),
  );
  withProtectOptions(
    define("protect", "Restrict the cluster's znodes to the user of --login. It is safe to repeat."),
  ).action((values: Values & ProtectValues, command: Command) =>
    act(command, (run) => protect(run, values.metadata, values.root, values)),
  );
  return program;
}

async function withClient(values: Values, work: (client: LedgerClient) => Promise<void>): Promise<void> {
  const { hosts, metadata } = values;
  const client = new LedgerClient({
    ...(hosts && metadataOn(hosts) === metadata ? { hosts: hostsText(hosts) } : { zkServers: metadata }),
    ledgersRoot: values.root,
    ...optionsOf(commandAccess()),
  });
  try {
    await work(client);
  } finally {
    await client.close();
  }
}

function withTools<T>({ metadata, root }: Values, work: (tools: LedgerTools) => Promise<T>): Promise<T> {
  return LedgerTools.use({ zkServers: metadata, ledgersRoot: root, zkTimeoutMs }, async (tools) => {
    await tools.run(refuseUnfinishedRestore(tools.store.port, root));
    return await work(tools);
  });
}

async function create(run: ClientRun, source: AppendSource, values: CreateValues): Promise<void> {
  const { password, ensemble, writeQuorum, ackQuorum } = values;
  const options: CreateLedgerOptions = {
    ...(password !== undefined && { password }),
    ...(ensemble !== undefined && { ensembleSize: ensemble }),
    ...(writeQuorum !== undefined && { writeQuorumSize: writeQuorum }),
    ...(ackQuorum !== undefined && { ackQuorumSize: ackQuorum }),
  };
  // Read first, so that an unreadable input leaves no ledger behind.
  const single = values.lines === true ? undefined : await readItem(run, source);
  await withClient(values, async (client) => {
    const ledger = await client.create({ ...options, ...run.options });
    const id = String(ledger.ledgerId);
    // Readers need the id while the input is still open.
    if (single === undefined && !run.json) process.stderr.write(`writing ledger ${id}\n`);
    const append = (data: Uint8Array): Promise<number> => ledger.append(data, run.options);
    try {
      if (single !== undefined) await append(single);
      else await appendLines(run, source, "entries", append, (data) => data.length > mebibyte);
    } catch (error) {
      const { code, message, retry } = commandFaultOf(error);
      const closed = await ledger.close({ timeoutMs: run.timeoutMs }).then(
        (last) => `was closed with ${last + 1} entries`,
        () => "may still be open",
      );
      throw new CommandFault(code, `${message}\nLedger ${id} ${closed}.`, retry);
    }
    const entries = (await ledger.close(run.options)) + 1;
    const text = `created ledger ${id} with ${entries} ${entries === 1 ? "entry" : "entries"}`;
    await run.print({ ledgerId: id, entries }, text);
  });
}

async function list(run: ClientRun, values: Values): Promise<void> {
  // There may be millions of ledgers, so the columns have fixed widths and rows are printed as they arrive.
  const row = (id: string, state: string, entries: string, bytes: string): string =>
    process.stdout.isTTY
      ? `${id.padStart(10)}  ${state.padEnd(11)}  ${entries.padStart(10)}  ${bytes.padStart(14)}`
      : [id, state, entries, bytes].join("\t");
  const listing = withTools(values, async (tools) => {
    if (!run.json) await write(`${row("id", "state", "entries", "bytes")}\n`);
    function* show(ids: readonly bigint[]): Task<void> {
      for (const id of ids) {
        const metadata = yield* tools.metadataOf(id);
        // It was deleted in the meantime.
        if (metadata === undefined) continue;
        const { state } = metadata;
        const [entries, bytes] =
          state === "CLOSED" ? [metadata.lastEntryId + 1, metadata.length] : [null, null];
        const text = row(String(id), state, String(entries ?? "-"), String(bytes ?? "-"));
        yield* awaited(run.print({ ledgerId: String(id), state, entries, bytes }, text));
      }
    }
    await tools.run(tools.store.list(show));
  });
  // A long list is not a timeout. A silent server ends the session, and with it the listing.
  await run.limit("reads", listing, Number.POSITIVE_INFINITY);
}

async function metadataOf(run: ClientRun, id: bigint, values: Values): Promise<LedgerMetadata> {
  const metadata = await run.limit(
    "reads",
    withTools(values, (tools) => tools.run(tools.metadataOf(id))),
  );
  if (metadata === undefined) throw new CommandFault("no-such-ledger", `there is no ledger ${id}`);
  return metadata;
}

async function info(run: ClientRun, id: bigint, values: Values): Promise<void> {
  // Unlike `dlog bkshell ledgermetadata`, this does not print the password.
  const metadata = { ...(await metadataOf(run, id, values)), password: undefined };
  const { state, ensembleSize, writeQuorumSize, ackQuorumSize } = metadata;
  const lines = [
    ["ledger", id],
    ["state", state],
    ...(state === "CLOSED" ? [["entries", `${metadata.lastEntryId + 1} (${metadata.length} bytes)`]] : []),
    ["quorums", `ensemble ${ensembleSize}, write ${writeQuorumSize}, ack ${ackQuorumSize}`],
    ["digest", metadata.digestType ?? "unknown"],
    ...metadata.fragments.map((one) => [
      "bookies",
      `from entry ${one.firstEntryId}: ${one.bookies.join(", ")}`,
    ]),
    ...[...metadata.customMetadata].map(([key, value]) => ["custom", `${key}=${dataText(value)}`]),
  ];
  const text = lines.map(([name, value]) => `${String(name).padEnd(8)} ${escapeControls(String(value))}`);
  await run.print({ ledgerId: String(id), ...metadataJson(metadata) }, text.join("\n"));
}

async function read(run: ClientRun, id: bigint, values: ReadValues): Promise<void> {
  const { password = "", recover = false, follow = false, from = 0, to } = values;
  if (recover && (await metadataOf(run, id, values)).state !== "CLOSED")
    await run.confirm(`Fence the writer of ledger ${id} and close the ledger?`);
  await withClient(values, async (client) => {
    const ledger = await client.open(id, { password, recover, ...run.options });
    const range = { from, ...(to !== undefined && { to }), follow, ...run.options };
    for await (const { entryId, data } of ledger.tail(range))
      await run.print({ entryId, ...dataFields(data) }, `${String(entryId).padStart(8)}  ${dataText(data)}`);
  });
}

async function remove(run: ClientRun, id: bigint, values: Values): Promise<void> {
  await run.confirm(`Delete ledger ${id} with all its entries?`);
  await withClient(values, async (client) => {
    if (!(await client.delete(id, run.options)))
      throw new CommandFault("no-such-ledger", `there is no ledger ${id}`);
    await run.print({ ledgerId: String(id), deleted: true }, `deleted ledger ${id}`);
  });
}

async function format(run: ClientRun, { metadata, root }: Values): Promise<void> {
  const created = await run.limit(
    "writes",
    withMetadata({ zkServers: metadata, zkTimeoutMs, timeoutMs: run.timeoutMs }, (one) =>
      ensureFormatted(one, root),
    ),
  );
  await run.print({ root, created }, created ? `formatted ${root}` : `${root} is already formatted`);
}
