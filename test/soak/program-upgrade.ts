import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { pathToFileURL } from "node:url";
import { freePorts } from "#harness/free-ports";
import { otherBuild } from "#harness/other-build";
import { LogClient } from "#prod/index";
import { UsageError } from "#prod/platform/process/usage-error";
import type { Soak, SoakContext, SoakResult } from "./support/soak.ts";

const thisBuild = path.resolve(import.meta.dirname, "../..");
const timeoutMs = 60_000;

export const soak: Soak = {
  summary:
    "Upgrades three nodes with a program one by one: they never diverge, and stored commands replay as before.",
  usage: "--from COMMIT|DIR",
  optionHelp: ["--from COMMIT|DIR  the older build, such as 3c121b01: a commit, or a folder with a build"],
  run,
};

/** A node whose program edits an account before it refuses an overdraft. It answers each message with the balance. */
function nodeScript(build: string, flags: object): string {
  const library = pathToFileURL(path.join(build, "dist/prod/server-exports.js")).href;
  return `
    import { loadConfig, makeLogger, Program, QuorumServer, Refusal } from ${JSON.stringify(library)};
    class Bank extends Program {
      accounts = this.map("accounts");
      check = (amount) => amount;
      execute(amount) {
        const account = this.accounts.get("ada") ?? { balance: 0 };
        account.balance += amount;
        if (account.balance < 0) throw new Refusal("overdraft");
        this.accounts.set("ada", account);
      }
    }
    const config = loadConfig({ flags: ${JSON.stringify(flags)} });
    const server = new QuorumServer(config, makeLogger("error", 2), { application: () => new Bank() });
    await server.start();
    const balance = () => server.query((bank) => bank.accounts.get("ada").balance, { timeoutMs: ${timeoutMs} });
    process.on("message", async () => process.send(await balance())).on("disconnect", () => process.exit());
    process.send("started");`;
}

class Nodes {
  private readonly children: ChildProcess[] = [];
  private readonly directory: string;
  private readonly peers: string;

  constructor(directory: string, peers: string) {
    this.directory = directory;
    this.peers = peers;
  }

  async restart(at: number, build: string, compatibleWith?: string): Promise<void> {
    await kill(this.children[at]);
    const [script, storePathRootDir] = [`n${at}.mjs`, `n${at}`].map((name) =>
      path.join(this.directory, name),
    );
    const flags = {
      dLegerSelfId: `n${at}`,
      dLegerPeers: this.peers,
      storePathRootDir,
      httpPort: "0",
      compatibleWith,
    };
    fs.writeFileSync(script as string, nodeScript(build, flags));
    const child = fork(script as string, { execArgv: [] });
    this.children[at] = child;
    await nextMessage(child);
  }

  balances(): Promise<unknown[]> {
    for (const child of this.children) child.send("balance");
    return Promise.all(this.children.map(nextMessage));
  }

  async stop(): Promise<void> {
    await Promise.all(this.children.map(kill));
  }
}

function nextMessage(child: ChildProcess): Promise<unknown> {
  return new Promise((resolve, reject) => {
    const exited = (code: number | null): void => reject(new Error(`a node exited with ${code}`));
    child.once("exit", exited).once("message", (message) => {
      child.off("exit", exited);
      resolve(message);
    });
  });
}

async function kill(child: ChildProcess | undefined): Promise<void> {
  if (child?.kill("SIGKILL") === true) await once(child, "exit");
}

async function run({ values, onStop }: SoakContext): Promise<SoakResult> {
  const { from } = values;
  if (typeof from !== "string") throw new UsageError("--from is missing: the build to upgrade from");
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-program-upgrade-"));
  const peers = (await freePorts(3)).map((port, at) => `n${at}-127.0.0.1:${port}`).join(";");
  const nodes = new Nodes(directory, peers);
  const client = new LogClient({ peers, timeoutMs });
  const rows: string[][] = [];
  const problems: string[] = [];
  let expected = 0;
  async function step(name: string, leader: string, keepsEdits: boolean): Promise<void> {
    await client.transfer(leader);
    await client.appendBatch(["10000", "-1000000"]);
    expected += keepsEdits ? 10_000 - 1_000_000 : 10_000;
    const balances = await nodes.balances();
    rows.push([name, balances.join(", ")]);
    if (balances.some((balance) => balance !== expected))
      problems.push(`${name}: the balances are ${balances.join(", ")}, not ${expected}`);
    if (!keepsEdits) return;
    await client.append("1000000");
    expected += 1_000_000;
  }
  onStop(() => void nodes.stop());
  try {
    const old = (await otherBuild(from, directory)).root;
    await Promise.all([0, 1, 2].map((at) => nodes.restart(at, old)));
    await step("all old", "n0", true);
    for (const at of [0, 1]) await nodes.restart(at, thisBuild);
    await step("mixed, with a new leader", "n0", true);
    await step("mixed, with an old leader", "n2", true);
    await nodes.restart(2, thisBuild, "0.5");
    await step("all new, one held", "n0", true);
    await nodes.restart(2, old);
    await step("one rolled back", "n0", true);
    await nodes.restart(2, thisBuild);
    // Its read needs the leader, which then knows its version.
    await nodes.balances();
    await step("all new", "n0", false);
    for (const at of [0, 1, 2]) await nodes.restart(at, thisBuild);
    await step("all replayed", "n1", false);
  } finally {
    await client.close();
    await nodes.stop();
    fs.rmSync(directory, { recursive: true, force: true });
  }
  return {
    title: `Rolling upgrade of a program from ${from}`,
    columns: ["step", "balances after a refused withdrawal"],
    rows,
    notes: [],
    figures: { steps: rows },
    failures: problems.map((what) => ({ what, replay: `npm run soak -- program-upgrade --from ${from}` })),
  };
}
