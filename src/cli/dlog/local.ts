import * as path from "node:path";
import { defaultLedgersRoot, defaultNamespacePath } from "../../prod/platform/process/defaults.ts";
import { commandFrom, root } from "../../prod/platform/process/invocation.ts";
import { quoted } from "../../prod/platform/process/platform.ts";
import { UsageError } from "../../prod/platform/process/usage-error.ts";
import { local } from "../../prod/servers/one-machine/ports.ts";
import { namespaceAt, startStreams } from "../../prod/servers/one-machine/stacks.ts";
import { parseDash } from "../command/dash-command.ts";
import type { DashArguments } from "../command/options.ts";
import { type LocalServices, serviceOf } from "../dev/local-services.ts";
import { runLocal } from "../dev/run-local.ts";

const syntax = {
  about: "run a metadata server, three bookies and three write proxies with a bound namespace, until Ctrl-C",
  options: [
    {
      short: "d",
      long: "dir",
      value: "directory",
      about: "keep the data there; by default it is deleted on exit",
    },
    {
      short: "p",
      long: "port",
      value: "port",
      about: "the metadata port, 2181 by default; bookies use port+1000, proxies +2000, their metrics +3000",
    },
  ],
};
const members = [0, 1, 2] as const;
const [portMin, portMax] = [1_024, 62_000] as const;
const print = (text: string): void => void process.stdout.write(`${text}\n`);

interface Options {
  /** Undefined for a temporary directory. */
  readonly directory: string | undefined;
  readonly port: number;
}

/** @throws UsageError */
function optionsOf({ options }: DashArguments): Options {
  const [directory, text = "2181"] = [options.get("d"), options.get("p")];
  const port = /^\d{4,5}$/.test(text) ? Number(text) : 0;
  if (port < portMin || port > portMax)
    throw new UsageError(`--port is ${text}; allowed: ${portMin} to ${portMax}`);
  return { directory: directory === undefined ? undefined : path.resolve(directory), port };
}

/**
 * `dlog local`. Exits the process once everything has stopped. @returns the exit code if there was nothing to
 * start.
 */
export async function localCommand(args: readonly string[]): Promise<number> {
  const options = parseDash("dlog local", syntax, args, optionsOf);
  if (typeof options === "number") return options;
  return await runLocal({
    name: "dlog local",
    directory: options.directory,
    start: (services, directory) => start(services, directory, options.port),
    onExit: (_, message) => print(message),
    onStop: () => print("stopping"),
  });
}

async function start(services: LocalServices, directory: string, port: number): Promise<void> {
  print(`data and logs: ${directory}`);
  await startStreams(
    async (some) => {
      const running = await services.start(some.map((one) => serviceOf(one, directory)));
      for (const { name, pid } of running) print(`${name.padEnd(28)} process ${pid}`);
    },
    directory,
    {
      metadata: [[port]],
      bookies: members.map((n) => port + 1_000 + n),
      proxies: members.map((n) => [port + 2_000 + n, port + 3_000 + n]),
    },
  );
  printNextSteps(local(port), namespaceAt([[port]]));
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
