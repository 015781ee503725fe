import { type ChildProcessByStdio, spawn } from "node:child_process";
import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import * as readline from "node:readline";
import type { Readable, Writable } from "node:stream";
import { classPathOf, shortLivedJvm } from "../java.ts";

/** BookKeeper's buffers need reflective access to these packages. */
const opened = ["java.base/java.nio", "java.base/jdk.internal.misc", "java.base/java.lang"];

/** A record as Apache DistributedLog's library read it. */
export interface ApacheRecord {
  readonly txid: string;
  readonly dlsn: readonly [segment: number, entryId: number, slot: number];
  /** Base64. */
  readonly data: string;
}

/** Apache BookKeeper and Apache DistributedLog in one JVM, controlled through `test/interop/bookkeeper/ApacheDriver.java`. */
export class ApacheDriver {
  private readonly java: ChildProcessByStdio<Writable, Readable, null>;
  private readonly directory: string;
  private readonly log: string;
  private readonly answers: AsyncIterator<string>;

  private constructor(classPath: string) {
    this.directory = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-apache-"));
    this.log = path.join(this.directory, "log");
    const log = fs.openSync(this.log, "w");
    const options = [
      ...["-Xmx768m", "-XX:MaxDirectMemorySize=512m", ...shortLivedJvm],
      // Standard output is for answers, so the JVM's own warnings go to the log.
      ...["-Xlog:disable", "-Xlog:all=warning:stderr"],
      ...opened.flatMap((name) => ["--add-opens", `${name}=ALL-UNNAMED`]),
      ...["-Dzookeeper.admin.enableServer=false", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn"],
    ];
    this.java = spawn("java", [...options, "-cp", classPath, "ApacheDriver"], {
      stdio: ["pipe", "pipe", log],
    }) as ChildProcessByStdio<Writable, Readable, null>;
    fs.closeSync(log);
    this.answers = readline.createInterface({ input: this.java.stdout })[Symbol.asyncIterator]();
  }

  static async start(): Promise<ApacheDriver> {
    const apache = new ApacheDriver(await classPathOf("test/interop/bookkeeper"));
    await apache.answer("start");
    return apache;
  }

  /** @param words a command of `ApacheDriver.java`. @throws Error with the Java exception. */
  async run<T = unknown>(...words: readonly (string | number | bigint | boolean)[]): Promise<T> {
    const command = words.join(" ");
    this.java.stdin.write(`${command}\n`);
    return await this.answer<T>(command);
  }

  private async answer<T>(command: string): Promise<T> {
    const { value, done } = await this.answers.next();
    if (done === true)
      throw new Error(`${command}: the JVM exited\n${fs.readFileSync(this.log, "utf8").slice(-2_000)}`);
    const { ok, error } = JSON.parse(value) as { ok: T; error?: string };
    if (error !== undefined) throw new Error(`${command}: ${error}`);
    return ok;
  }

  async stop(): Promise<void> {
    if (this.java.exitCode === null && this.java.signalCode === null) {
      const ended = new Promise((resolve) => this.java.once("exit", resolve));
      this.java.kill("SIGKILL");
      await ended;
    }
    fs.rmSync(this.directory, { recursive: true, force: true });
  }
}
