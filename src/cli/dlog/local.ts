import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { LogError } from "../../core/base/errors.ts";
import type { Binding } from "../../core/stream/binding.ts";
import { createNamespace, findBinding } from "../../core/stream/binding.ts";
import { exitCodeOf, exitCodes } from "../../prod/base/exit-codes.ts";
import { called, formatMetadata, settled, withMetadata } from "../../prod/ledger/cluster-tools.ts";
import { Interrupt } from "../command/interrupt.ts";
import { program, quoted, root } from "../command/invocation.ts";
import { UsageError } from "../command/usage-error.ts";
import type { LocalService } from "./local-services.ts";
import { LocalServices } from "./local-services.ts";

const usage = `Usage: dlog local [--dir DIRECTORY] [--port PORT]

Runs a metadata server, three bookies and three write proxies with a bound namespace, until Ctrl-C.
  --dir   keep the data there; by default it is deleted on exit
  --port  the metadata server's port, 2181 by default; bookies use PORT+1000, proxies +2000, their metrics +3000
`;
const ledgers = "/messaging/bookkeeper/ledgers";
const namespace = "/messaging/distributedlog/mynamespace";
const members = [1, 2, 3] as const;
const zkTimeoutMs = 10_000;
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
  let options: Options;
  try {
    options = optionsOf(args);
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    process.stderr.write(`dlog local: ${error.message}\n${usage}`);
    return exitCodes.usage;
  }
  const directory = options.directory ?? fs.mkdtempSync(path.join(os.tmpdir(), "dlog-local-"));
  // Ctrl-C ends both sides of `dlog local | tee log`. A failed write must not leave services running.
  process.stdout.on("error", () => undefined);
  const interrupt = new Interrupt();
  const stopRequested = new Promise<void>((resolve) => interrupt.onRequest(resolve));
  const services = new LocalServices(
    path.join(path.dirname(program), "dlog.js"),
    path.join(directory, "logs"),
    (service) =>
      print(`${service.name} has exited; its log is in ${directory}/logs\n${restartHint(service)}`),
  );
  let code: number = exitCodes.ok;
  try {
    await Promise.race([start(services, directory, options.port), stopRequested]);
    await stopRequested;
    print("stopping");
  } catch (error) {
    if (!(error instanceof LogError)) throw error;
    process.stderr.write(`dlog local: ${error.message}\n`);
    code = exitCodeOf(error);
  } finally {
    await services.stop();
    if (options.directory === undefined) fs.rmSync(directory, { recursive: true, force: true });
    interrupt.release();
  }
  // An interrupted startup would keep waiting for the metadata server that has just stopped.
  process.exit(code);
}

async function start(services: LocalServices, directory: string, port: number): Promise<void> {
  const servers = `127.0.0.1:${port}`;
  const uri = `distributedlog://${servers}${namespace}`;
  const conf = (name: string, lines: readonly string[]): string => {
    const file = path.join(directory, `${name}.conf`);
    fs.writeFileSync(file, `${lines.join("\n")}\n`);
    return file;
  };
  const up = async (all: readonly LocalService[]): Promise<void> => {
    const pids = await services.start(all);
    for (const [at, { name }] of all.entries()) print(`${name.padEnd(28)} process ${pids[at]}`);
  };
  print(`data and logs: ${directory}`);
  const data = path.join(directory, "metadata");
  fs.mkdirSync(data, { recursive: true });
  const zookeeper = conf("zookeeper", [`dataDir=${data}`, `clientPort=${port}`, "tickTime=1000"]);
  await up([{ name: `metadata ${servers}`, args: ["zookeeper", zookeeper] }]);
  await prepare(servers);
  await up(
    members.map((n) => {
      const bookie = path.join(directory, `bookie-${n}`);
      const file = conf(`bookie-${n}`, [
        `zkServers=${servers}`,
        `zkLedgersRootPath=${ledgers}`,
        `bookiePort=${port + 1_000 + n - 1}`,
        "advertisedAddress=127.0.0.1",
        `journalDirectory=${bookie}/journal`,
        `ledgerDirectories=${bookie}/ledgers`,
      ]);
      return { name: `bookie 127.0.0.1:${port + 1_000 + n - 1}`, args: ["bookie", "--conf", file] };
    }),
  );
  await up(
    members.map((n) => ({
      name: `write proxy 127.0.0.1:${port + 2_000 + n - 1}`,
      args: ["writeproxy"],
      environment: {
        WP_NAMESPACE: uri,
        WP_SHARD_ID: String(n),
        WP_SERVICE_PORT: String(port + 2_000 + n - 1),
        WP_STATS_PORT: String(port + 3_000 + n - 1),
        WP_CONF_FILE: path.join(root, "conf/write_proxy.conf"),
      },
    })),
  );
  printNextSteps(servers, uri);
}

/** Formats a bookie cluster and binds a namespace to it, unless they exist from an earlier run. */
async function prepare(servers: string): Promise<void> {
  const binding: Binding = {
    bkZkServers: servers,
    bkLedgersPath: ledgers,
    sanityCheckTxid: true,
    encodeRegionId: false,
    bkZkServersForReader: servers,
    dlZkServersForWriter: servers,
    dlZkServersForReader: servers,
  };
  await withMetadata({ zkServers: servers, zkTimeoutMs }, async (metadata) => {
    if ((await settled(findBinding(metadata, namespace))) !== undefined) return;
    for (const above of ["/messaging", "/messaging/bookkeeper"])
      await called<string>((done) => metadata.create(above, new Uint8Array(0), "persistent", done));
    await settled(formatMetadata(metadata, ledgers));
    await settled(createNamespace(metadata, namespace, binding));
  });
}

/** The command for a script in `bin`, from the current directory. */
const bin = (name: string): string =>
  process.cwd() === root ? `bin/${name}` : quoted(path.join(root, "bin", name));

function restartHint({ args, environment = {} }: LocalService): string {
  const variables = Object.entries(environment).map(([name, value]) => `${name}=${quoted(value)}`);
  return `Start it again: ${[...variables, bin("dlog"), ...args.map(quoted)].join(" ")}`;
}

function printNextSteps(servers: string, uri: string): void {
  const example = quoted(path.relative(process.cwd(), path.join(root, "dist/examples/ledger.js")));
  print(`
Everything runs. In other terminals:
  ${bin("dlog")} tool create -u ${uri} -r stream- -e 0-2 -f
  ${bin("runner")} run MultiReader ${uri} stream-0,stream-1,stream-2
  ${bin("runner")} run RecordGenerator 'zk!${servers}!${namespace}/.write_proxy' stream-0 100
  ZK_SERVERS=${servers} LEDGERS_ROOT=${ledgers} node ${example}
Ctrl-C stops it.`);
}
