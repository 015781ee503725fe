import { once } from "node:events";
import * as fs from "node:fs";
import * as path from "node:path";
import * as readline from "node:readline";
import type { Readable } from "node:stream";
import { spawnOwned } from "#harness/processes";
import { compiledProgram, projectRoot } from "#harness/project";
import type { Processes } from "#harness/servers/processes";
import { addressList } from "#harness/servers/roles";
import type { Server } from "#harness/servers/server";

export type Section = "Upgrade" | "Roll back" | "Finalize";
export type Restart = (server: Server, version: string, hold: string) => Promise<void>;

/** The guide's loops wait without a limit. */
const stepMsMax = 180_000;
const variables: { readonly [name: string]: Server["role"] } = {
  LOG_NODES: "log",
  METADATA: "metadata",
  BOOKIES: "bookie",
  WRITE_PROXIES: "write-proxy",
  NAME_SERVERS: "name-server",
  BROKERS: "broker",
  GRPC_PROXIES: "broker-proxy",
};
/** What the guide leaves to the operator. A command must not outlive the shell. */
const supervisor = `
trap 'kill $! 2>/dev/null; exit 1' TERM
quorumlog() { "$NODE" "$PROGRAM" "$@" & wait $!; }
restart() { echo "$1 $2 $3" >&3; read -r; }
`;

function codeBlock(heading: string): string {
  const guide = fs.readFileSync(path.join(projectRoot, "docs/operate/upgrade.md"), "utf8");
  const block = /```bash\n([^`]+)```/.exec(guide.split(`\n### ${heading}\n`)[1] ?? "")?.[1];
  if (block === undefined) throw new Error(`docs/operate/upgrade.md has no commands under "${heading}"`);
  return block;
}

/** Runs the commands of a section of docs/operate/upgrade.md, unchanged. Their output goes to `guide.log`. */
export async function followGuide(
  processes: Processes,
  section: Section,
  old: string,
  restart: Restart,
): Promise<void> {
  const lists = Object.entries(variables).map(([name, role]) => [
    name,
    addressList(processes.withRole(role), " "),
  ]);
  const environment = {
    ...Object.fromEntries(lists),
    OLD: old,
    NODE: process.execPath,
    PROGRAM: compiledProgram("quorumlog"),
  };
  const log = fs.openSync(processes.path("guide.log"), "a");
  const script = `${supervisor}${codeBlock("Prepare")}${codeBlock(section)}`;
  const shell = spawnOwned("bash", ["-c", script], ["pipe", log, log, "pipe"], environment);
  fs.closeSync(log);
  const exited = once(shell, "exit");
  const timer = setTimeout(() => shell.kill(), stepMsMax).unref();
  processes.onStop(() => shell.kill());
  shell.stdin?.on("error", () => undefined);
  for await (const line of readline.createInterface({ input: shell.stdio[3] as Readable })) {
    const [address, version = "", hold = ""] = line.split(" ");
    await restart(processes.servers.find((server) => server.address === address) as Server, version, hold);
    timer.refresh();
    shell.stdin?.write("\n");
  }
  clearTimeout(timer);
  const [code] = await exited;
  if (code !== 0)
    throw new Error(
      `"${section}" did not finish:\n${fs.readFileSync(processes.path("guide.log"), "utf8").slice(-2_000)}`,
    );
}
