import { connect, type Socket } from "node:net";
import {
  decodeReport,
  encode,
  encodeStartup,
  extendedQuery,
  FieldReader,
  type Message,
  MessageReader,
  message,
} from "../messages.ts";
import type { Startup } from "../protocol.ts";
import type { Workspace } from "./workspace.ts";

/** A real connection, and the server process behind it. */
export class Backend {
  /** 0 until the server has accepted the connection. */
  pid = 0;
  /** The socket closes when the process exits, so it has released its locks by then. */
  hasExited = false;
  private inbox: Message[] = [];
  private readonly socket: Socket;
  private wake: (() => void) | undefined;

  constructor(socketPath: string, startup: Startup, workspace: Workspace) {
    const reader = new MessageReader();
    this.socket = connect(socketPath);
    this.socket.on("data", (chunk: Buffer) => {
      for (const received of reader.push(chunk)) {
        this.inbox.push(received);
        if (received.type !== "K") continue;
        this.pid = received.body.readUInt32BE(0);
        this.socket.on("close", workspace.track(this.pid));
      }
      this.wake?.();
    });
    // Every error is followed by `close`.
    this.socket
      .on("error", () => undefined)
      .on("close", () => {
        this.hasExited = true;
        this.wake?.();
      });
    this.socket.write(encodeStartup(startup));
  }

  get hasNews(): boolean {
    return this.inbox.length > 0 || this.hasExited;
  }

  send(messages: readonly Message[]): void {
    this.socket.write(encode(messages));
  }

  take(): Message[] {
    return this.inbox.splice(0);
  }

  /** Resolves when bytes arrive, the process exits, or the time has passed. */
  async activity(timeoutMs?: number): Promise<void> {
    if (this.hasExited) return;
    let timer: NodeJS.Timeout | undefined;
    await new Promise<void>((resolve) => {
      this.wake = resolve;
      if (timeoutMs !== undefined) timer = setTimeout(resolve, timeoutMs);
    });
    clearTimeout(timer);
  }

  /** The rows up to the next ReadyForQuery. Notifications stay for `take`. @throws the server's error. */
  async rows(): Promise<string[][]> {
    while (!this.hasExited && !this.inbox.some(({ type }) => type === "Z")) await this.activity();
    const received = this.take();
    this.inbox = received.filter(({ type }) => type === "A");
    const error = received.find(({ type }) => type === "E");
    if (error !== undefined) throw new Error(decodeReport(error.body).M);
    if (this.hasExited) throw new Error("The server closed a connection unexpectedly.");
    return received
      .filter(({ type }) => type === "D")
      .map(({ body }) => new FieldReader(body).values().map((value) => value?.toString() ?? ""));
  }

  query(sql: string): Promise<string[][]> {
    this.send([message("Q", sql)]);
    return this.rows();
  }

  /** Unlike `query`, this preserves a driver's unnamed statement and portal. */
  queryAside(statements: readonly string[], parameters: readonly string[] = []): Promise<string[][]> {
    const name = "quorumlog";
    const close = [message("C", `P${name}`), message("C", `S${name}`)];
    this.send([
      ...statements.flatMap((sql) => [...extendedQuery(name, sql, parameters), ...close]),
      message("S"),
    ]);
    return this.rows();
  }

  signal(...signals: readonly NodeJS.Signals[]): void {
    try {
      if (this.pid !== 0 && !this.hasExited) for (const signal of signals) process.kill(this.pid, signal);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
    }
  }

  /** Rolls back, even if the process is suspended. */
  async terminate(): Promise<void> {
    this.signal("SIGTERM", "SIGCONT");
    while (!this.hasExited) await this.activity();
  }
}
