import { spawnSync } from "node:child_process";
import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import * as bullmq from "bullmq";
import { freePort } from "#harness/free-ports";
import { isInstalled, isListening, retry } from "#harness/processes";
import { cacheDirectory } from "#harness/project";
import { startLogGroup } from "#harness/servers/log-group";
import type { Processes } from "#harness/servers/processes";
import { openJobs } from "#prod/bullmq";
import { version } from "#prod/platform/process/version";
import { findPostgres, serverDirectory } from "#simulate/databases/postgres-installation";

/** Where BullMQ keeps its jobs. */
export interface Store {
  readonly name: string;
  /** When it acknowledges a write. */
  readonly note: string;
  missing?(): string | undefined;
  start(processes: Processes): Promise<RunningStore>;
}

export interface RunningStore {
  readonly version: string;
  /** The last two arguments of BullMQ's constructors. */
  readonly connection: object;
  readonly factory?: unknown;
  /** Those of its server processes that `processes` does not know. */
  morePids?(): number[];
}

const nobody = 65_534;
const installedRedis = path.join(cacheDirectory, "redis/bin/redis-server");
const redisServer = fs.existsSync(installedRedis) ? installedRedis : "redis-server";
const outputOf = (program: string): string => spawnSync(program, ["--version"], { encoding: "utf8" }).stdout;

const listening = (what: string, port: number): Promise<void> =>
  retry(what, async () => {
    if (!(await isListening(port))) throw new Error("it is not listening");
  });

/** @param always whether Redis syncs every write, which is not its default. */
export function redisStore(always: boolean): Store {
  return {
    name: always ? "Redis, synced" : "Redis as shipped",
    note: always
      ? "after one server has synced it (appendfsync always)"
      : "when it is in one server's memory",
    missing: () =>
      redisServer === installedRedis || isInstalled(redisServer)
        ? undefined
        : "redis-server is not installed",
    async start(processes) {
      const port = await freePort();
      const settings = always ? ["--appendonly", "yes", "--appendfsync", "always"] : [];
      processes.spawn("redis", [
        redisServer,
        "--bind",
        "127.0.0.1",
        "--port",
        `${port}`,
        "--dir",
        processes.directory,
        ...settings,
      ]);
      await listening("redis-server", port);
      return {
        version: /v=(\S+)/.exec(outputOf(redisServer))?.[1] ?? "",
        connection: { host: "127.0.0.1", port },
      };
    },
  };
}

export const postgresStore: Store = {
  name: "PostgreSQL",
  note: "after one server has synced it",
  missing: () => (findPostgres() === undefined ? "PostgreSQL is not installed" : undefined),
  async start(processes) {
    const programs = serverDirectory(findPostgres() ?? "");
    const port = await freePort();
    // PostgreSQL refuses to run as root, and another user cannot enter the benchmark's directory.
    const data = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-bench-postgres-"));
    process.once("exit", () => fs.rmSync(data, { recursive: true, force: true, maxRetries: 5 }));
    const isRoot = process.getuid?.() === 0;
    if (isRoot) fs.chownSync(data, nobody, nobody);
    const asOwner = isRoot ? ["setpriv", `--reuid=${nobody}`, `--regid=${nobody}`, "--clear-groups"] : [];
    const initdb = processes.spawn("initdb", [
      ...asOwner,
      `${programs}/initdb`,
      "-D",
      data,
      "-U",
      "postgres",
      "-A",
      "trust",
      "-E",
      "UTF8",
      "-N",
    ]);
    if ((await initdb.waitForExit()) !== 0) throw initdb.exitError();
    const server = processes.spawn("postgres", [
      ...asOwner,
      `${programs}/postgres`,
      "-D",
      data,
      "-h",
      "127.0.0.1",
      "-p",
      `${port}`,
      "-k",
      "",
    ]);
    server.endSignal = "SIGQUIT";
    const connection = { connectionString: `postgres://postgres@127.0.0.1:${port}/postgres` };
    await retry("the migrations of BullMQ", async () => {
      const queue = new bullmq.Queue(
        "migrations",
        { connection: { ...connection, migrate: true } },
        bullmq.createPostgresBackend,
      );
      await queue
        .on("error", () => undefined)
        .waitUntilReady()
        .finally(() => queue.close());
    });
    const morePids = (): number[] =>
      fs
        .readFileSync(`/proc/${server.pid}/task/${server.pid}/children`, "utf8")
        .trim()
        .split(" ")
        .map(Number);
    return {
      version: /\d\S*/.exec(outputOf(`${programs}/postgres`))?.[0] ?? "",
      connection,
      factory: bullmq.createPostgresBackend,
      morePids,
    };
  },
};

export function quorumlogStore(nodes: "embedded" | 1 | 3): Store {
  return {
    name: `quorumlog, ${{ embedded: "embedded", 1: "one node", 3: "three nodes" }[nodes]}`,
    note: `after ${nodes === 3 ? "a majority" : "one node"} has synced it`,
    async start(processes) {
      const place =
        nodes === "embedded"
          ? { directory: processes.path("jobs"), settings: { logLevel: "error" } }
          : { peers: (await startLogGroup(processes, { size: nodes, flags: ["--program", "jobs"] })).peers };
      const jobs = await openJobs({ bullmq, timeoutMs: 120_000, ...place });
      processes.onStop(() => jobs.close());
      return { version, connection: {}, factory: jobs.backend };
    },
  };
}

export function queueOn({ connection, factory }: RunningStore, name: string): bullmq.Queue {
  return new bullmq.Queue(
    name,
    { connection, defaultJobOptions: { removeOnComplete: true } },
    factory as undefined,
  );
}

export function workerOn(
  { connection, factory }: RunningStore,
  name: string,
  concurrency: number,
  handle: (data: string) => void,
): bullmq.Worker {
  return new bullmq.Worker(
    name,
    async ({ data }) => handle(data),
    { connection, concurrency },
    factory as undefined,
  );
}
