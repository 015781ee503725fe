import { type ChildProcess, spawn } from "node:child_process";
import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { portCount } from "#prod/platform/process/hosts";
import { freePortRange, freePorts, isFree } from "../../support/free-ports.ts";
import { projectRoot } from "../../support/sources.ts";
import { eventually, program } from "./cluster.ts";
import { killGroup, type Run, run } from "./run.ts";

/** Three consecutive free ports, and the three 1000 above them. */
export async function freeBase(): Promise<number> {
  for (;;) {
    const [base = 0, ...more] = await freePorts(3);
    const wanted = [0, 1, 2, 3].flatMap((at) => [base + at, base + at + 1_000]);
    const inARow = more.every((port, at) => port === base + at + 1);
    if (inARow && (await Promise.all(wanted.map(isFree))).every(Boolean)) return base;
  }
}

interface Status {
  readonly leader: string | null;
  readonly nodes: readonly { readonly id: string; readonly pid: number }[];
}

/** Simulated duration of each run. An example only has to show that it works. */
const simulated = "3s";

/**
 * Runs the commands of a document. It substitutes private ports and a private directory for those of `npm
 * start`, and uses fewer seeds and less simulated time. A command that runs until Ctrl-C is interrupted once
 * it has printed something.
 */
export class Terminal {
  readonly directory: string = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-terminal-"));
  private readonly base: number;
  /** `npm start` or `quorumlog dev`, and nodes that were restarted separately. */
  private readonly running: ChildProcess[] = [];
  /** While `quorumlog dev` runs: the variables that it has printed. */
  private devVariables: Record<string, string> | undefined;

  private constructor(base: number) {
    this.base = base;
  }

  static async open(): Promise<Terminal> {
    return new Terminal(await freeBase());
  }

  get peers(): string {
    return [0, 1, 2].map((at) => `n${at}-127.0.0.1:${this.base + at}`).join(";");
  }

  /**
   * Runs a command to completion, until Ctrl-C, or in the background. @returns undefined for a background
   * command.
   */
  async type(command: string): Promise<Run | undefined> {
    const text = await this.adapt(command);
    if (command === "bin/quorumlog dev") {
      const output = await this.started(`exec ${text} --base-port ${await freePortRange(portCount)}`);
      const exported = [...output.matchAll(/^ *export (\w+)=(['"]?)(.*)\2$/gm)];
      this.devVariables = Object.fromEntries(exported.map(([, name, , value]) => [name, value]));
      return undefined;
    }
    if (/^npm start$/.test(command)) {
      // Their default ports are the same, so a reader stops `dev` first.
      if (this.devVariables !== undefined) await this.interruptAll();
      await this.started(`${text} -- --base-port ${this.base} --data ${this.directory}/data`);
      return undefined;
    }
    if (/^npm start -- --base-port/.test(command)) return this.interrupted(text, /What to type next/);
    if (/^bin\/quorumlog start --(config|join)/.test(command)) {
      await this.restarted(text);
      return undefined;
    }
    if (/ --follow\b/.test(command)) return this.interrupted(text, /\n/);
    return run("bash", ["-c", text], {
      cwd: projectRoot,
      env: this.env,
      group: true,
    });
  }

  private get env(): Record<string, string> {
    return { QUORUMLOG_PEERS: this.peers, ...this.devVariables };
  }

  /** Adapts a document's command to this terminal. */
  private async adapt(command: string): Promise<string> {
    let text = command
      .replace(/\b4([01])91([1-4])\b/g, (_, kind, digit) =>
        String(this.base + Number(kind) * 1_000 + Number(digit) - 1),
      )
      .replace(/(^| )data\//g, `$1${this.directory}/data/`)
      .replace(/\b[\w-]+\.ndjson\b/g, (name) => path.join(this.directory, name))
      .replace(/--seeds (\d+)\.\.(\d+)/, (_, first, last) => {
        // A run that measures coverage is several times slower.
        const more = command.includes("--coverage") ? 0 : 1;
        return `--seeds ${first}..${Math.min(Number(last), Number(first) + more)}`;
      })
      .replace(/conf\/(n\d)\.conf/, (_, id) => this.configOf(id));
    if (/--base-port \d+/.test(text))
      text = text.replace(/--base-port \d+/, `--base-port ${await freeBase()}`);
    if (/^npm run sim -- .*--seeds?\b/.test(text) && !/--duration/.test(text))
      text += ` --duration ${simulated}`;
    if (/\bPID\b/.test(text)) text = text.replace(/\bPID\b/, String(await this.leaderPid()));
    return text;
  }

  /** A copy of a configuration file for the ports and the directory of this terminal. */
  private configOf(id: string): string {
    const file = path.join(this.directory, `${id}.conf`);
    const config = fs
      .readFileSync(path.join(projectRoot, "conf", `${id}.conf`), "utf8")
      .replace(/\b4([01])91([1-4])\b/g, (_, kind, digit) =>
        String(this.base + Number(kind) * 1_000 + Number(digit) - 1),
      )
      .replace(/^storePathRootDir *= *(.*)$/m, `storePathRootDir=${this.directory}/$1`);
    fs.writeFileSync(file, config);
    return file;
  }

  private async leaderPid(): Promise<number> {
    const args = [program, "log", "status", "--json"];
    const { code, stdout, stderr } = await run(process.execPath, args, { env: this.env });
    if (code !== 0) throw new Error(`no status: ${stderr}`);
    const { leader, nodes } = JSON.parse(stdout.toString()) as Status;
    const pid = nodes.find(({ id }) => id === leader)?.pid;
    if (pid === undefined) throw new Error(`no leader: ${stdout.toString()}`);
    return pid;
  }

  private spawn(text: string): { child: ChildProcess; said: () => string; complained: () => string } {
    // As in a terminal, the command has its own process group, which receives Ctrl-C.
    const child = spawn("bash", ["-c", text], {
      cwd: projectRoot,
      detached: true,
      env: { ...process.env, ...this.env },
      stdio: ["ignore", "pipe", "pipe"],
    });
    let output = "";
    let errorOutput = "";
    child.stdout?.on("data", (bytes: Buffer) => {
      output += bytes.toString();
    });
    child.stderr?.on("data", (bytes: Buffer) => {
      errorOutput += bytes.toString();
    });
    return { child, said: () => output, complained: () => errorOutput };
  }

  /** @returns what the command has printed when its servers are ready. */
  private async started(text: string): Promise<string> {
    const { child, said: output, complained: errorOutput } = this.spawn(text);
    this.running.push(child);
    await eventually("the table of servers", async () => {
      if (child.exitCode !== null) throw new Error(`ended with ${child.exitCode}: ${errorOutput()}`);
      return /What to type next/.test(output()) ? true : undefined;
    });
    return output();
  }

  private async restarted(text: string): Promise<void> {
    const { child, complained: errorOutput } = this.spawn(`exec ${text}`);
    this.running.push(child);
    const port = this.base + 1_000 + Number(/\bn(\d)\b/.exec(text)?.[1]);
    await eventually("the node started and ready", async () => {
      if (child.exitCode !== null) throw new Error(`ended with ${child.exitCode}: ${errorOutput()}`);
      if (!errorOutput().includes('"msg":"started"')) return undefined;
      const answer = await fetch(`http://127.0.0.1:${port}/readyz`).catch(() => undefined);
      return answer?.status === 200 ? true : undefined;
    });
  }

  private async interrupted(text: string, shown: RegExp): Promise<Run> {
    const begun = performance.now();
    const { child, said: output, complained: errorOutput } = this.spawn(text);
    const ended = new Promise<number | null>((resolve) => child.once("close", resolve));
    await eventually(`something shown by ${text}`, async () => {
      if (child.exitCode !== null) throw new Error(`ended with ${child.exitCode}: ${errorOutput()}`);
      return shown.test(output()) ? true : undefined;
    }).catch((error: unknown) => {
      if (child.pid !== undefined) killGroup(child.pid);
      throw error;
    });
    process.kill(-(child.pid ?? 0), "SIGINT");
    const code = await ended;
    return { code, stdout: Buffer.from(output()), stderr: errorOutput(), ms: performance.now() - begun };
  }

  /** Sends Ctrl-C to every running command. @returns the exit codes. */
  private async interruptAll(): Promise<(number | null)[]> {
    this.devVariables = undefined;
    const codes: (number | null)[] = [];
    for (const child of this.running.splice(0)) {
      const ended = new Promise<number | null>((resolve) => child.once("exit", resolve));
      if (child.exitCode === null) process.kill(-(child.pid ?? 0), "SIGINT");
      codes.push(child.exitCode ?? (await ended));
    }
    return codes;
  }

  /** Stops every running command, and deletes their data. @returns the exit codes. */
  async close(): Promise<(number | null)[]> {
    const codes = await this.interruptAll();
    fs.rmSync(this.directory, { recursive: true, force: true });
    return codes;
  }
}

/** Runs a program of a document in a project that links the package, so that it imports the package as users do. */
export async function runProgram(text: string, peers: string): Promise<Run> {
  const adapted = text
    .replace(/new LogClient\(\)/, `new LogClient({ peers: ${JSON.stringify(peers)} })`)
    .replace(/n0-127\.0\.0\.1:40911;[^"]*/, peers)
    .replace(/\b50911\b/, String(await freeBase()));
  const cwd = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-shown-"));
  const file = path.join(cwd, "program.mjs");
  fs.writeFileSync(file, adapted);
  fs.mkdirSync(path.join(cwd, "node_modules"));
  fs.symlinkSync(projectRoot, path.join(cwd, "node_modules/quorumlog"));
  try {
    return await run(process.execPath, [file], { cwd });
  } finally {
    fs.rmSync(cwd, { recursive: true, force: true });
  }
}
