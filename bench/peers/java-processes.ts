import * as fs from "node:fs";
import * as path from "node:path";
import { classPathOf } from "../support/java.ts";
import { Abandoned, retry, spawnOwned, stopOwned } from "../support/processes.ts";

const startMsMax = 180_000;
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

  /** @param peer the folder under bench/peers with the system's `pom.xml`. @param options for every JVM. */
  static async open(peer: string, directory: string, options: readonly string[]): Promise<JavaProcesses> {
    return new JavaProcesses(directory, [
      // Netty and the storage engines need reflective access to these packages.
      ...openedPackages.map((name) => `--add-opens=java.base/${name}=ALL-UNNAMED`),
      // The load generators format numbers for JSON, so the decimal separator must not depend on the locale.
      "-Duser.language=en",
      ...["-cp", await classPathOf(`bench/peers/${peer}`), ...options],
    ]);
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

  /** Runs a load generator. @returns the JSON object that it prints last. */
  async load<Figures>(args: readonly string[], seconds: number): Promise<Figures> {
    const stdout = await this.run(args, startMsMax + seconds * 1_000);
    return JSON.parse(stdout.trim().split("\n").at(-1) ?? "") as Figures;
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
