import { execFile } from "node:child_process";
import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { Abandoned, stopOwned } from "../processes.ts";
import { compiledProgram, projectRoot } from "../project.ts";
import { type Environment, Process, type SpawnOptions } from "./process.ts";
import { type Command, Server, type ServerPlan } from "./server.ts";

export interface Finished {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

/**
 * The processes of a benchmark or test, with their files in one directory. None outlives this process. The functions
 * in this folder add the servers of each role, with commands that every release understands.
 */
export class Processes {
  readonly directory: string;
  /** The root of the built checkout that commands and new servers run. */
  build: string;
  /** The variables that point commands at the servers. */
  readonly environment: Environment = {};
  readonly all: Process[] = [];
  private readonly cleanups = new Set<() => unknown>();
  private isStopped = false;

  constructor(directory: string, build: string = projectRoot) {
    this.directory = path.resolve(directory);
    this.build = build;
    fs.mkdirSync(directory, { recursive: true });
  }

  /** In a new directory, which `dispose` deletes. */
  static temporary(name: string, parent: string = os.tmpdir()): Processes {
    return new Processes(fs.mkdtempSync(path.join(parent, `quorumlog-${name}-`)));
  }

  get servers(): readonly Server[] {
    return this.all.filter((child) => child instanceof Server);
  }

  withRole(role: Server["role"]): readonly Server[] {
    return this.servers.filter((server) => server.role === role);
  }

  get pids(): readonly number[] {
    return this.all.filter(({ isRunning }) => isRunning).map(({ pid }) => pid);
  }

  path(...names: readonly string[]): string {
    return path.join(this.directory, ...names);
  }

  /** Writes `NAME.conf`. @returns its path. */
  writeConfig(name: string, lines: readonly string[]): string {
    fs.writeFileSync(this.path(`${name}.conf`), `${lines.join("\n")}\n`);
    return this.path(`${name}.conf`);
  }

  /** Adds a server without starting it. @param settings the lines of its configuration file, if it has one. */
  add(plan: ServerPlan, settings?: readonly string[]): Server {
    this.checkNotStopped();
    const server = new Server(plan, this.build);
    if (settings !== undefined) this.writeConfig(path.basename(plan.data), settings);
    this.all.push(server);
    return server;
  }

  /** Starts any program. */
  spawn(name: string, commandLine: readonly string[], options?: SpawnOptions): Process {
    this.checkNotStopped();
    const child = new Process(name, this.path(`${name}.log`));
    this.all.push(child);
    child.execute(commandLine, options);
    return child;
  }

  /** Starts one of our commands that prints lines until Ctrl-C. */
  background([program, ...args]: Command, environment: Environment = {}): Process {
    const commandLine = [process.execPath, compiledProgram(program, this.build), ...args];
    const child = this.spawn(`${program}-${args[0]}`, commandLine, { environment, channel: "stdout" });
    child.endSignal = "SIGINT";
    return child;
  }

  /** Runs one of our commands to its end. @param timeoutMs 0 for no limit. */
  command([program, ...args]: Command, timeoutMs = 0): Promise<Finished> {
    this.checkNotStopped();
    const options = { env: { ...process.env, ...this.environment }, timeout: timeoutMs, maxBuffer: 2 ** 28 };
    const file = compiledProgram(program, this.build);
    return new Promise((resolve) => {
      const kill = (): Promise<void> => stopOwned(child);
      const child = execFile(process.execPath, [file, ...args], options, (_, stdout, stderr) => {
        this.cleanups.delete(kill);
        resolve({ code: child.exitCode ?? -1, stdout, stderr });
      });
      this.onStop(kill);
    });
  }

  /** @returns the command's standard output. @throws an Error with the fields of `Finished` if it fails. */
  async run(...command: Command): Promise<string> {
    const finished = await this.command(command);
    const { code, stdout, stderr } = finished;
    if (code === 0) return stdout;
    throw Object.assign(new Error(`${command.join(" ")} exited with ${code}:\n${stdout}${stderr}`), finished);
  }

  /** For clients, which are closed before the servers are killed. */
  onStop(cleanup: () => unknown): void {
    this.cleanups.add(cleanup);
  }

  async stop(): Promise<void> {
    this.isStopped = true;
    const cleanups = [...this.cleanups];
    this.cleanups.clear();
    try {
      await Promise.all(cleanups.map((cleanup) => cleanup()));
    } finally {
      await Promise.all(this.all.map((child) => child.end()));
    }
  }

  async dispose(): Promise<void> {
    await this.stop();
    fs.rmSync(this.directory, { recursive: true, force: true });
  }

  private checkNotStopped(): void {
    if (this.isStopped) throw new Abandoned("the servers were stopped");
  }
}
