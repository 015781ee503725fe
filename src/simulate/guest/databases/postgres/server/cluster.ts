import { type ChildProcess, execFileSync } from "node:child_process";
import * as path from "node:path";
import { protocolVersion } from "../messages.ts";
import type { PostgresPlan, Startup } from "../protocol.ts";
import { catalogScript } from "../sql/catalog.ts";
import { Backend } from "./backend.ts";
import { DataDirectory, type Image } from "./data-directory.ts";
import { port, serverArguments, superuser } from "./settings.ts";
import type { Workspace } from "./workspace.ts";

/**
 * The monitor runs at arbitrary moments. In the user's database its snapshots would delay the pruning of dead rows,
 * and so change the order of live ones.
 */
export const monitorDatabase = "quorumlog_monitor";
const versionMin = 14;
const logCharsMax = 2_000;
const versions = new Map<string, number>();

/** A private server, which listens only on a Unix socket in its data directory. */
export class Cluster {
  readonly data: DataDirectory;
  private readonly workspace: Workspace;
  private backends: Backend[] = [];
  private running: { readonly child: ChildProcess; readonly exit: Promise<unknown> } | undefined;

  constructor(workspace: Workspace, name: string) {
    this.workspace = workspace;
    this.data = new DataDirectory(workspace, name);
  }

  /** @returns a new cluster whose catalogs are adapted to the simulation. */
  async initialize({ bin, locale }: PostgresPlan): Promise<Image> {
    majorVersion(bin);
    await this.stop("SIGQUIT");
    this.data.restore(new Map());
    const options = ["--auth=trust", "--no-sync", "--encoding=UTF8", `--locale=${locale}`, "--wal-segsize=1"];
    await this.launch(path.join(bin, "initdb"), ["-D", this.data.path, "-U", superuser, ...options]);
    await this.start({ bin, settings: {} }, this.data.capture());
    const admin = await this.administer("postgres");
    const strategy = majorVersion(bin) >= 15 ? "strategy file_copy" : "";
    await admin.query(`create database ${monitorDatabase} is_template true ${strategy}`);
    await admin.query("alter database template0 allow_connections true");
    for (const name of ["template0", "template1", "postgres"])
      await (await this.administer(name)).query(catalogScript);
    await admin.query("alter database template0 allow_connections false");
    return this.capture();
  }

  /** Discards the running server, if any. */
  async start({ bin, settings }: Pick<PostgresPlan, "bin" | "settings">, image: Image): Promise<void> {
    const args = serverArguments(this.data.path, majorVersion(bin), settings);
    await this.stop("SIGQUIT");
    this.data.restore(image);
    await this.launch(path.join(bin, "postgres"), args);
  }

  /** Shuts the server down cleanly. */
  async capture(): Promise<Image> {
    await this.stop("SIGINT");
    return this.data.capture();
  }

  connect(startup: Startup): Backend {
    const backend = new Backend(`${this.data.path}/.s.PGSQL.${port}`, startup, this.workspace);
    this.backends = [...this.backends.filter(({ hasExited }) => !hasExited), backend];
    return backend;
  }

  async administer(database: string): Promise<Backend> {
    const parameters = {
      user: superuser,
      database,
      default_transaction_isolation: "read committed",
      default_transaction_read_only: "off",
    };
    const backend = this.connect({ version: protocolVersion, parameters });
    await backend.rows();
    return backend;
  }

  /** @param signal SIGINT for a clean shutdown, SIGQUIT for an immediate one. */
  async stop(signal: "SIGINT" | "SIGQUIT"): Promise<void> {
    this.running?.child.kill(signal);
    for (const backend of this.backends.splice(0)) backend.signal("SIGCONT");
    await this.running?.exit;
  }

  /** Resolves when the program has succeeded or accepts connections. */
  private launch(program: string, args: readonly string[]): Promise<void> {
    const child = this.workspace.spawn(program, args);
    this.running = { child, exit: new Promise((resolve) => child.on("close", resolve)) };
    return new Promise((resolve, reject) => {
      let log = "";
      const fail = (reason: string): void => {
        const isDenied = this.workspace.owner !== undefined && /EACCES|Permission denied/.test(reason);
        const hint =
          "\nPostgreSQL refuses root, so it runs as the user nobody. Install it where every user can read it, such as /opt.";
        reject(new Error(`${program} failed: ${reason.trim()}${isDenied ? hint : ""}`));
      };
      child.stderr?.setEncoding("utf8").on("data", (text: string) => {
        log = log.slice(-logCharsMax) + text;
        if (log.includes("ready to accept connections")) resolve();
      });
      child.on("error", ({ message }) => fail(message));
      child.on("close", (code) => (code === 0 ? resolve() : fail(log)));
    });
  }
}

function majorVersion(bin: string): number {
  const version = versions.getOrInsertComputed(bin, () =>
    Number(/\d+/.exec(execFileSync(path.join(bin, "postgres"), ["--version"]).toString())),
  );
  if (version >= versionMin) return version;
  throw new Error(
    `${bin} holds PostgreSQL ${version}. Install ${versionMin} or later, and name its directory in QUORUMLOG_POSTGRES_BIN.`,
  );
}
