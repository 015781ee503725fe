/** Replaces the package thread-stream, so that pino's transports run in the main thread. */
import { EventEmitter } from "node:events";
import type { Writable } from "node:stream";
import { enterTransport } from "./transport-thread.ts";

type Destination = Writable & { flush?(done?: (error?: Error) => void): unknown; flushSync?(): void };

class ThreadStream extends EventEmitter {
  ready = false;
  closed = false;
  writableEnded = false;
  #destination: Destination | undefined;
  /** Calls that wait for the transport to start. */
  readonly #waiting: ((destination: Destination) => void)[] = [];

  constructor({ filename, workerData }: { readonly filename: string; readonly workerData?: object }) {
    super();
    this.#start(filename, structuredClone(workerData ?? {})).catch((error) => this.#close(error));
  }

  get destroyed(): boolean {
    return this.closed;
  }

  get writable(): boolean {
    return !this.closed && !this.writableEnded;
  }

  write(text: string): boolean {
    if (this.writable) this.#whenReady((destination) => destination.write(text));
    else setImmediate(() => this.emit("error", new Error("the worker has exited")));
    return this.writable;
  }

  flush(done: (error?: Error) => void = () => undefined): void {
    this.#whenReady((destination) => {
      if (destination.flush?.length) destination.flush(done);
      else Promise.resolve(destination.flush?.()).then(() => setImmediate(done), done);
    });
  }

  flushSync(): void {
    if (this.writable) this.#destination?.flushSync?.();
  }

  end(): void {
    if (this.writable) this.#whenReady((destination) => destination.end());
    this.writableEnded = true;
  }

  /** There is no thread that could keep the process alive. */
  ref(): void {}

  unref(): void {}

  async #start(filename: string, options: object): Promise<void> {
    const firstMessage = new Promise((resolve) => this.once("message", resolve));
    const { default: exported } = await import(filename);
    enterTransport(options, firstMessage);
    const destination: Destination = await (typeof exported === "function" ? exported : exported.default)(
      options,
    );
    destination.on("error", (error) => this.#close(error));
    destination.on("close", () => this.#close());
    this.#destination = destination;
    for (const call of this.#waiting.splice(0)) call(destination);
    this.ready = true;
    this.emit("ready");
  }

  #whenReady(call: (destination: Destination) => void): void {
    if (this.#destination === undefined) this.#waiting.push(call);
    else call(this.#destination);
  }

  #close(error?: unknown): void {
    if (this.closed) return;
    this.closed = true;
    if (error === undefined) this.emit("finish");
    else this.emit("error", error);
    this.emit("close");
  }
}

// biome-ignore lint/style/noDefaultExport: the package has one.
export { ThreadStream as default, ThreadStream as "module.exports" };
