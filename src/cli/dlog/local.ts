import * as path from "node:path";
import { exitCodes } from "../../prod/base/exit-codes.ts";
import { defaultLedgersRoot, defaultNamespacePath } from "../client/defaults.ts";
import { commandFrom, quoted, root } from "../command/invocation.ts";
import { runAndReport } from "../command/report.ts";
import { UsageError } from "../command/usage-error.ts";
import type { LocalServices } from "../dev/local-services.ts";
import { runLocal } from "../dev/run-local.ts";
import { local, namespaceAt, startStreams } from "../dev/stacks.ts";

const usage = `Usage: dlog local [--dir DIRECTORY] [--port PORT]

Runs a metadata server, three bookies and three write proxies with a bound namespace, until Ctrl-C.
  --dir   keep the data there; by default it is deleted on exit
  --port  the metadata server's port, 2181 by default; bookies use PORT+1000, proxies +2000, their metrics +3000
`;
const members = [0, 1, 2] as const;
const [portMin, portMax] = [1_024, 62_000] as const;
const print = (text: string): void => void process.stdout.write(`${text}\n`);

interface Options {
  /** Undefined for a temporary directory. */
  readonly directory: string | undefined;
  readonly port: number;
}

/** @throws UsageError */
function optionsOf(args: readonly string[]): Options {
  let [directory, port]: [string | undefined, number] = [undefined, 2_181];
  for (let at = 0; at < args.length; at += 2) {
    const [option, value] = [args[at], args[at + 1]];
    if (option !== "--dir" && option !== "--port") throw new UsageError(`unknown option ${option}`);
    if (value === undefined) throw new UsageError(`${option} needs a value`);
    if (option === "--dir") directory = path.resolve(value);
    else port = /^\d{4,5}$/.test(value) ? Number(value) : 0;
    if (port < portMin || port > portMax)
      throw new UsageError(`--port is ${value}; allowed: ${portMin} to ${portMax}`);
  }
  return { directory, port };
}

/**
 * `dlog local`. Exits the process once everything has stopped. @returns the exit code if there was nothing to
 * start.
 */
export async function localCommand(args: readonly string[]): Promise<number> {
  if (args.some((text) => ["--help", "-h", "help"].includes(text))) {
    process.stdout.write(usage);
    return exitCodes.ok;
  }
  return await runAndReport("dlog local", usage, () => {
    const { directory, port } = optionsOf(args);
    return runLocal({
      name: "dlog local",
      directory,
      start: (services, data) => start(services, data, port),
      onExit: (_, message) => print(message),
      onStop: () => print("stopping"),
    });
  });
}

async function start(services: LocalServices, directory: string, port: number): Promise<void> {
  print(`data and logs: ${directory}`);
  await startStreams(
    async (some) => {
      for (const { name, pid } of await services.start(some)) print(`${name.padEnd(28)} process ${pid}`);
    },
    directory,
    {
      metadata: port,
      bookies: members.map((n) => port + 1_000 + n),
      proxies: members.map((n) => [port + 2_000 + n, port + 3_000 + n]),
    },
  );
  printNextSteps(local(port), namespaceAt(port));
}

function printNextSteps(servers: string, uri: string): void {
  const [dlog, runner] = ["dlog", "runner"].map((script) => commandFrom(process.cwd(), script));
  const example = quoted(path.relative(process.cwd(), path.join(root, "dist/examples/ledger.js")));
  print(`
Everything runs. In other terminals:
  ${dlog} tool create -u ${uri} -r stream- -e 0-2 -f
  ${runner} run MultiReader ${uri} stream-0,stream-1,stream-2
  ${runner} run RecordGenerator 'zk!${servers}!${defaultNamespacePath}/.write_proxy' stream-0 100
  ZK_SERVERS=${servers} LEDGERS_ROOT=${defaultLedgersRoot} node ${example}
Ctrl-C stops it.`);
}
