import * as fs from "node:fs";
import * as path from "node:path";
import { createInterface } from "node:readline";
import { classPathOf, everyJvm } from "#harness/java";
import { Abandoned, retry, spawnOwned, stopOwned } from "#harness/processes";
import { settleMsOf, startClocks } from "../compare/drive.ts";
import type { Running } from "../compare/system.ts";

const startMsMax = 180_000;
const replyPrefix = "turns: ";
const openedPackages = [
  "java.lang",
  "java.nio",
  "java.util",
  "jdk.internal.misc",
  "jdk.internal.ref",
  "sun.nio.ch",
];

/** The JVMs of one Apache system. They share a class path, and write their output to files in one directory. */
export class JavaProcesses {
  private readonly directory: string;
  private readonly options: readonly string[];
  private readonly servers = new Map<string, ReturnType<typeof spawnOwned>>();

  private constructor(directory: string, options: readonly string[]) {
    this.directory = directory;
    this.options = options;
  }

  /** @param sources the folder with the system's `pom.xml`. @param options for every JVM. */
  static async open(sources: string, directory: string, options: readonly string[]): Promise<JavaProcesses> {
    return new JavaProcesses(directory, [
      ...everyJvm,
      // Netty and the storage engines need reflective access to these packages.
      ...openedPackages.map((name) => `--add-opens=java.base/${name}=ALL-UNNAMED`),
      // The load generators format numbers for JSON, so the decimal separator must not depend on the locale.
      "-Duser.language=en",
      ...["-cp", await classPathOf(sources, ["bench/peers/Turns.java"]), ...options],
    ]);
  }

  get pids(): readonly number[] {
    return [...this.servers.values()].map(({ pid = 0 }) => pid);
  }

  /** The version of a library on the servers' class path. Not every system reports one over the network. */
  versionOf(artifact: string): string {
    return new RegExp(`/${artifact}-(\\d[^/]*)\\.jar`).exec(this.options.join(" "))?.[1] ?? "unknown";
  }

  startServer(name: string, args: readonly string[]): void {
    this.servers.set(name, this.spawn(name, args));
  }

  /** Runs a program to its end. @returns its standard output. */
  async run(args: readonly string[], timeoutMs: number = startMsMax): Promise<string> {
    const child = this.spawn("program", args);
    const timer = setTimeout(() => child.kill("SIGKILL"), timeoutMs);
    await new Promise((resolve) => child.once("close", resolve));
    clearTimeout(timer);
    if (child.exitCode === 0) return this.read("program.out");
    throw new Error(
      `java ${args.join(" ")} exited with ${child.exitCode ?? child.signalCode}: ${this.tail("program")}`,
    );
  }

  /**
   * Starts a load generator that is built on Turns.java. If that fails, it stops the servers.
   * @param artifact the library that determines the system's version.
   */
  async startClient(artifact: string, args: readonly string[]): Promise<Required<Omit<Running, "readyMs">>> {
    const errors = fs.openSync(path.join(this.directory, "client.err"), "w");
    const child = spawnOwned("java", [...this.options, ...args], ["pipe", "pipe", errors]);
    fs.closeSync(errors);
    // If the client has exited, the next reply reports it.
    child.stdin?.on("error", () => undefined);
    const lines = createInterface({ input: child.stdout as NodeJS.ReadableStream })[Symbol.asyncIterator]();
    const reply = async (afterSeconds = 0): Promise<string> => {
      const timer = setTimeout(() => child.kill("SIGKILL"), startMsMax + afterSeconds * 1_000);
      try {
        for (let line = await lines.next(); !line.done; line = await lines.next())
          if (line.value.startsWith(replyPrefix)) return line.value.slice(replyPrefix.length);
        throw new Error(`the Java client exited or timed out: ${this.read("client.err").slice(-1_000)}`);
      } finally {
        clearTimeout(timer);
      }
    };
    const stop = async (): Promise<void> => {
      await stopOwned(child);
      await this.stop();
    };
    await reply().catch(async (error) => {
      await stop();
      throw error;
    });
    return {
      version: this.versionOf(artifact),
      drive: async (load, seconds) => {
        const numbers = [load.inFlight, load.bytes, settleMsOf(load, seconds), Math.round(seconds * 1_000)];
        child.stdin?.write(`turn ${numbers.join(" ")}\n`);
        await reply();
        const stopClocks = startClocks(this.pids, child.pid ?? 0);
        await reply(seconds);
        const clocks = stopClocks();
        const latenciesMicros = JSON.parse(await reply()) as number[];
        return { ...clocks, latenciesMs: latenciesMicros.map((micros) => micros / 1_000) };
      },
      finishLoad: async () => {
        child.stdin?.write("finish\n");
        return JSON.parse(await reply());
      },
      stop,
    };
  }

  /** Waits until a condition holds. Fails at once, with the server's output, if a server exits. */
  waitFor(what: string, condition: () => Promise<boolean>): Promise<void> {
    const check = async (): Promise<void> => {
      for (const [name, { exitCode, signalCode }] of this.servers)
        if (exitCode !== null || signalCode !== null)
          throw new Abandoned(`${name} exited: ${this.tail(name)}`);
      if (!(await condition())) throw new Error("timed out");
    };
    return retry(`waiting for ${what}`, check, startMsMax);
  }

  async stop(): Promise<void> {
    await Promise.all([...this.servers.values()].map(stopOwned));
    this.servers.clear();
  }

  private spawn(name: string, args: readonly string[]): ReturnType<typeof spawnOwned> {
    const files = ["out", "err"].map((kind) =>
      fs.openSync(path.join(this.directory, `${name}.${kind}`), "w"),
    );
    const child = spawnOwned("java", [...this.options, ...args], ["ignore", ...files]);
    for (const file of files) fs.closeSync(file);
    return child;
  }

  private read(file: string): string {
    return fs.readFileSync(path.join(this.directory, file), "utf8");
  }

  private tail(name: string): string {
    return `${this.read(`${name}.out`).slice(-1_000)}${this.read(`${name}.err`).slice(-1_000)}`;
  }
}
