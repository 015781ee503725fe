import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import * as fs from "node:fs";
import * as readline from "node:readline";
import { requestStop } from "#prod/platform/process/platform";
import { Abandoned, spawnOwned } from "../processes.ts";

export type Environment = { [name: string]: string };

export interface SpawnOptions {
  readonly environment?: Environment;
  /** `ipc` opens a channel for its messages. `stdout` keeps its standard output for `nextLine`. */
  readonly channel?: "ipc" | "stdout";
}

/** A child process that writes to a log file, and can be started again after it has exited. */
export class Process {
  readonly name: string;
  readonly logFile: string;
  /** A process that has children of its own needs a signal that lets it stop them. */
  endSignal: NodeJS.Signals = "SIGKILL";
  child: ChildProcess | undefined;
  /** Repeats the latest `execute`. */
  executeAgain = (): unknown => undefined;
  private lines: AsyncIterator<string> | undefined;
  private isEnded = false;

  constructor(name: string, logFile: string) {
    this.name = name;
    this.logFile = logFile;
  }

  get isRunning(): boolean {
    return this.child?.pid !== undefined && this.child.exitCode === null && this.child.signalCode === null;
  }

  get pid(): number {
    if (this.child?.pid === undefined) throw new Error(`${this.name} was not started`);
    return this.child.pid;
  }

  /** @throws Abandoned after `end`. */
  execute([program = "", ...args]: readonly string[], options: SpawnOptions = {}): ChildProcess {
    this.checkNotEnded();
    this.executeAgain = () => this.execute([program, ...args], options);
    const { channel, environment } = options;
    const log = fs.openSync(this.logFile, "a");
    const stdio = ["ignore", channel === "stdout" ? "pipe" : log, log] as const;
    this.child = spawnOwned(program, args, channel === "ipc" ? [...stdio, "ipc"] : [...stdio], environment);
    fs.closeSync(log);
    const input = this.child.stdout;
    if (input !== null) this.lines = readline.createInterface({ input })[Symbol.asyncIterator]();
    return this.child;
  }

  async nextLine(): Promise<string> {
    const line = await this.lines?.next();
    if (line?.done === false) return line.value;
    await this.waitForExit();
    throw this.exitError();
  }

  async nextJson<T = Record<string, unknown>>(): Promise<T> {
    return JSON.parse(await this.nextLine()) as T;
  }

  /** Its log output from a byte offset. */
  logFrom(offset: number): string {
    return fs.readFileSync(this.logFile).subarray(offset).toString("utf8");
  }

  exitError(): Error {
    const cause = this.child?.exitCode ?? this.child?.signalCode;
    return new Abandoned(`${this.name} exited with ${cause}:\n${this.isEnded ? "" : this.logFrom(-2_000)}`);
  }

  signal(signal: NodeJS.Signals): void {
    if (signal === "SIGTERM" && this.child !== undefined) requestStop(this.child);
    else this.child?.kill(signal);
  }

  /** @returns the exit code, or null if a signal terminated it. */
  async waitForExit(): Promise<number | null> {
    const { child } = this;
    if (child !== undefined && this.isRunning) await once(child, "exit");
    return child?.exitCode ?? null;
  }

  stop(signal: NodeJS.Signals = "SIGTERM"): Promise<number | null> {
    this.signal(signal);
    return this.waitForExit();
  }

  async kill(): Promise<void> {
    await this.stop("SIGKILL");
  }

  /** Stops it and prevents restarts. */
  async end(): Promise<void> {
    this.isEnded = true;
    await this.stop(this.endSignal);
  }

  checkNotEnded(): void {
    if (this.isEnded) throw new Abandoned(`${this.name} was stopped with its cluster`);
  }
}
