import { Argument, Command, Option } from "commander";
import { findBinding, ledgerServers } from "../../core/stream/binding.ts";
import { parseNamespaceUri } from "../../core/stream/namespace-uri.ts";
import { acrossReconnects } from "../../prod/clients/metadata/reconnects.ts";
import { CommandFault } from "../../prod/platform/process/command-fault.ts";
import { zkTimeoutMs } from "../../prod/platform/process/defaults.ts";
import { promisedTask } from "../../prod/platform/process/promised.ts";
import { withMetadata } from "../../prod/servers/bookie/cluster-tools.ts";
import { ensureNamespace, isFormatted, notFormatted } from "../../prod/servers/write-proxy/provision.ts";
import { withClientOptions } from "../command/client-options.ts";
import { type Finish, runActions } from "../command/commander.ts";
import { namespaceOption, namespaceUri, rootOption, serverList } from "./addresses.ts";
import { withClusterOptions } from "./cluster-options.ts";
import { type ProtectValues, protect, withProtectOptions } from "./protect.ts";
import { type ClientRun, exitCodesHelp, runClient } from "./run.ts";

interface Values extends ProtectValues {
  readonly namespace: string;
  readonly root: string;
  readonly metadata?: string;
}

/** `quorumlog namespace`. @returns the exit code. */
export function namespaceCommand(args: readonly string[]): Promise<number> {
  return runActions(namespaceProgram, args);
}

export function namespaceProgram(finish: Finish = () => undefined): Command {
  const program = new Command("quorumlog namespace")
    .description("A namespace holds streams, and names the bookie cluster that stores them.")
    .addHelpText("after", exitCodesHelp);
  const define = (
    name: string,
    summary: string,
    work: (run: ClientRun, uri: string, values: Values) => Promise<void>,
  ): Command =>
    withClientOptions(
      withClusterOptions(program.command(name).description(summary).addOption(namespaceOption())),
    )
      .addArgument(new Argument("[uri]", "the namespace, instead of --namespace").argParser(namespaceUri))
      .action(async (uri: string | undefined, values: Values, command: Command) =>
        finish(await runClient(command, (run) => work(run, uri ?? values.namespace, values))),
      );
  define("create", "Create a namespace. It is safe to repeat.", create)
    .addOption(rootOption())
    .addOption(
      new Option("--metadata <list>", "the bookies' metadata servers (default: the namespace's)").argParser(
        serverList(","),
      ),
    );
  define("show", "Show which bookie cluster stores a namespace.", show);
  withProtectOptions(
    define(
      "protect",
      "Restrict the namespace's znodes to the user of --login. It is safe to repeat.",
      (run, uri, values) => {
        const { servers, path } = parseNamespaceUri(uri);
        return protect(run, servers, path, values);
      },
    ),
  );
  return program;
}

async function create(run: ClientRun, uri: string, { root, metadata }: Values): Promise<void> {
  const location = parseNamespaceUri(uri);
  const servers = metadata ?? location.servers;
  await run.reach(location.servers.split(","), "metadata server", "the namespace");
  if (metadata !== undefined) await run.reach(metadata.split(","), "metadata server", "--metadata");
  const formatted = withMetadata({ zkServers: servers, zkTimeoutMs, timeoutMs: run.timeoutMs }, (one) =>
    isFormatted(one, root),
  );
  if (!(await run.limit("reads", formatted))) throw notFormatted(root);
  const created = await run.limit(
    "writes",
    withMetadata({ zkServers: location.servers, zkTimeoutMs, timeoutMs: run.timeoutMs }, (one) =>
      ensureNamespace(one, location, { servers, root }),
    ),
  );
  await run.print({ namespace: uri, created }, created ? `created ${uri}` : `${uri} already exists`);
}

async function show(run: ClientRun, uri: string): Promise<void> {
  const { servers, path } = parseNamespaceUri(uri);
  await run.reach(servers.split(","), "metadata server", "the namespace");
  const bound = await run.limit(
    "reads",
    withMetadata({ zkServers: servers, zkTimeoutMs, timeoutMs: run.timeoutMs }, (metadata) =>
      promisedTask(acrossReconnects(metadata, () => findBinding(metadata, path))),
    ),
  );
  if (bound === undefined)
    throw new CommandFault("no-such-namespace", `${uri} is not bound: run \`quorumlog namespace create\``);
  const [metadata, root] = [ledgerServers(bound.binding, servers), bound.binding.bkLedgersPath];
  await run.print(
    { namespace: uri, boundAt: bound.path, metadata, root },
    `namespace  ${uri}\nbound at   ${bound.path}\nmetadata   ${metadata}\nroot       ${root}`,
  );
}
