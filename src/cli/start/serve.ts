import { Command, Option } from "commander";
import { defaultNamespace } from "../../prod/platform/process/defaults.ts";
import type { Role } from "../../prod/platform/process/roles.ts";
import { namespaceUri, serverList } from "../client/addresses.ts";
import { type Finish, runActions, wholeNumber } from "../command/commander.ts";
import { defaultBasePort, nodeFlagsOf, withNodeOptions } from "./start-options.ts";

interface Values {
  readonly config?: string;
  readonly selfId?: string;
  readonly program?: string;
  readonly readonly?: boolean;
  readonly namespace?: string;
  readonly nameServer?: string;
  readonly port?: number;
  readonly httpPort?: number;
  readonly shard?: number;
}

const closing = `
The server runs in the foreground, logs to standard error, and stops gracefully on Ctrl-C or SIGTERM.
Example configuration files are in the package's conf directory; "quorumlog config check FILE" validates one.

Exit codes: 0 stopped, 64 usage, 69 a port or directory is in use, 70 internal error, 78 bad configuration.`;

/** `quorumlog serve ROLE`. @returns the exit code once the server has stopped. */
export function serveCommand(args: readonly string[]): Promise<number> {
  return runActions(serveProgram, args);
}

/** Each role runs the same code as its Apache command, which is loaded lazily. */
export function serveProgram(finish: Finish = () => undefined): Command {
  const program = new Command("quorumlog serve")
    .usage("<role> [options]")
    .description("Run one server.")
    .addHelpText("afterAll", closing);
  const define = (
    role: Role,
    summary: string,
    file: "required" | "optional",
    run: (name: string, values: Values, command: Command) => Promise<number>,
  ): Command =>
    program
      .command(role)
      .description(summary)
      .addOption(
        new Option("-c, --config <file>", "the configuration file").makeOptionMandatory(file === "required"),
      )
      .action(async (values: Values, command: Command) =>
        finish(await run(`quorumlog serve ${role}`, values, command)),
      );
  const port = wholeNumber(1, 65_535);

  withNodeOptions(
    define("log", "A node of a replicated log.", "optional", async (name, values, command) => {
      const { config, selfId } = values;
      if ((config ?? selfId ?? process.env["QUORUMLOG_SELF_ID"]) === undefined)
        command.error("error: specify --config FILE, or --self-id and the node's other settings");
      const request = { single: true, config, basePort: defaultBasePort, flags: nodeFlagsOf(command) };
      return await (await import("./start.ts")).runStart(name, { ...request, program: values.program });
    }).option(
      "--program <file>",
      'run a program on the log: "events", "jobs", or a module that exports its class',
    ),
  );
  define(
    "metadata",
    "A metadata server, for ZooKeeper's clients.",
    "required",
    async (name, { config = "" }) => (await import("../dlog/zookeeper.ts")).runMetadataServer(name, config),
  );
  define(
    "bookie",
    "A bookie, which stores ledgers.",
    "required",
    async (name, { config = "", readonly = false }) =>
      (await import("../dlog/bookie.ts")).runBookie(name, config, readonly),
  ).option("--readonly", "serve reads only");
  define(
    "write-proxy",
    "A write proxy, through which clients write streams.",
    "optional",
    async (name, values) => {
      const { config, httpPort, ...same } = values;
      const given = { ...same, ...(httpPort !== undefined && { statsPort: httpPort }) };
      return await (await import("../dlog/writeproxy.ts")).runWriteProxy(name, given, config);
    },
  )
    .option(
      "--namespace <uri>",
      `the namespace (default: WP_NAMESPACE, or ${defaultNamespace})`,
      namespaceUri,
    )
    .option("--port <n>", "the port for clients (default: WP_SERVICE_PORT, or 4181)", port)
    .option(
      "--http-port <n>",
      "the port for health and metrics; 0 for none (default: WP_STATS_PORT, or 9000)",
      wholeNumber(0, 65_535),
    )
    .option(
      "--shard <n>",
      "a number that identifies this proxy (default: WP_SHARD_ID, or 0)",
      wholeNumber(0, 2_147_483_647),
    );
  define("broker", "A message broker, for RocketMQ's clients.", "required", async (name, { config = "" }) =>
    (await import("../mq/broker.ts")).runBroker(name, config),
  );
  define(
    "name-server",
    "A name server, through which clients find brokers.",
    "optional",
    async (name, values) => (await import("../mq/name-server.ts")).runNameServer(name, values),
  ).option("--port <n>", "the port to listen on; overrides the file (default: 9876)", port);
  define("broker-proxy", "A proxy for RocketMQ's gRPC clients.", "optional", async (name, values) =>
    (await import("../mq/proxy.ts")).runBrokerProxy(name, values),
  )
    .option(
      "--name-server <list>",
      "the name servers; overrides the file (default: 127.0.0.1:9876)",
      serverList(";"),
    )
    .option("--port <n>", "the port to listen on; overrides the file (default: 8081)", port);
  return program;
}
