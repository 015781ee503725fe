import { Command, Option } from "commander";
import { defaultNamespace } from "../../prod/platform/process/defaults.ts";
import type { Role } from "../../prod/platform/process/roles.ts";
import { serviceNames } from "../../prod/servers/one-machine/services.ts";
import { namespaceUri, serverList } from "../client/addresses.ts";
import { type Finish, runActions, wholeNumber } from "../command/commander.ts";
import { defaultBasePort, nodeFlagsOf, withNodeOptions } from "./start-options.ts";

interface Values {
  readonly config?: string;
  readonly selfId?: string;
  readonly readonly?: boolean;
  readonly namespace?: string;
  readonly nameServer?: string;
  readonly port?: number;
  readonly httpPort?: number;
  readonly shard?: number;
}

const hostFlags: readonly (readonly [key: string, syntax: string, doc: string])[] = [
  ["dataDir", "--data <directory>", "the data directory"],
  ["hosts", "--hosts <list>", "one machine or three, in the same order on each (default: 127.0.0.1)"],
  ["self", "--self <n>", "this machine's position in --hosts, from 0 (default: the one with its address)"],
  ["services", "--services <list>", `some of ${serviceNames.join(", ")} (default: all)`],
  ["tlsDir", "--tls <directory>", 'use TLS, with this machine\'s directory from "quorumlog certs --hosts"'],
  ["allowInsecure", "--allow-insecure", "listen beyond loopback without encryption or authentication"],
  ["program", "--program <file>", "run the program that this module exports on the log"],
  [
    "httpHost",
    "--http-host <address>",
    "the address for health and metrics (default: this machine's in --hosts)",
  ],
  ["httpPort", "--http-port <n>", "the port for health and metrics; 0 for none (default: 41911)"],
  ["consolePort", "--console-port <n>", "the console's port on 127.0.0.1; 0 for none (default: 8090)"],
  ["logLevel", "--log-level <level>", "the lowest level that is logged (default: info)"],
];

const closing = `
The server runs in the foreground, logs to standard error, and stops gracefully on Ctrl-C or SIGTERM.
Example configuration files are in the package's conf directory; "quorumlog config check FILE" validates one.

Exit codes: 0 stopped, 1 a service of "all" has failed, 64 usage, 69 a port or directory is in use, 70 internal error, 78 bad configuration.`;

/** `quorumlog serve ROLE`. @returns the exit code once the server has stopped. */
export function serveCommand(args: readonly string[]): Promise<number> {
  return runActions(serveProgram, args);
}

/** Each role runs the same code as its Apache command, which is loaded lazily. */
export function serveProgram(finish: Finish = () => undefined): Command {
  const program = new Command("quorumlog serve")
    .usage("<role> [options]")
    .description("Run one server, or all of them in one process.")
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

  const all = program
    .command("all")
    .description("Every service in one process, on one machine or on each of three.")
    .option("-c, --config <file>", "the configuration file, which the flags override")
    .action(async (values: { readonly [name: string]: string | true | undefined }) => {
      const flags = hostFlags.flatMap(([key, syntax]) => {
        const option = new Option(syntax);
        const value = values[option.attributeName()];
        return value === undefined
          ? []
          : [{ key, value: String(value).trim(), origin: `flag ${option.long}` }];
      });
      const sources = { file: values["config"] as string | undefined, environment: process.env, flags };
      await (await import("./serve-all.ts")).runAll("quorumlog serve all", sources);
    });
  for (const [, syntax, doc] of hostFlags) all.option(syntax, doc);

  withNodeOptions(
    define("log", "A node of a replicated log.", "optional", async (name, values, command) => {
      const { config, selfId } = values;
      if ((config ?? selfId ?? process.env["QUORUMLOG_SELF_ID"]) === undefined)
        command.error("error: specify --config FILE, or --self-id and the node's other settings");
      const request = { single: true, config, basePort: defaultBasePort, flags: nodeFlagsOf(command) };
      return await (await import("./start.ts")).runStart(name, request);
    }),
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
