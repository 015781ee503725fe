import { type ChildProcess, type ForkOptions, fork, type Serializable } from "node:child_process";
import type { Socket } from "node:net";

/** Takes the place of a response when the worker's process has ended. */
export class WorkerExit {
  /** `SIGABRT` or `exit code 1`. */
  readonly how: string;

  constructor(how: string) {
    this.how = how;
  }
}

/** A child process that answers one request at a time. While idle, it does not keep its parent alive. */
export class WorkerProcess<Request extends Serializable, Response> {
  readonly process: ChildProcess;
  private exit: WorkerExit | undefined;
  private onResponse: ((response: Response | WorkerExit) => void) | undefined;

  constructor(module: string | URL, options: ForkOptions = {}) {
    this.process = fork(module, { serialization: "advanced", ...options });
    this.process.on("message", (response) => this.onResponse?.(response as Response));
    this.process.on("error", (error) => this.ended(error.message));
    this.process.on("close", (code, signal) => this.ended(signal ?? `exit code ${code}`));
  }

  get isAlive(): boolean {
    return this.exit === undefined && !this.process.killed;
  }

  /**
   * Sends the request, if any, and waits for the next message. An abort kills the process and throws.
   * @param takesInterim returns true for a message that is not the response.
   */
  async ask(
    request: Request | undefined,
    signal?: AbortSignal,
    takesInterim?: (message: Response) => boolean,
  ): Promise<Response | WorkerExit> {
    const kill = (): void => this.kill();
    if (signal?.aborted) kill();
    signal?.addEventListener("abort", kill);
    this.keepParentAlive("ref");
    try {
      const response = await new Promise<Response | WorkerExit>((resolve) => {
        this.onResponse = (message) => {
          if (message instanceof WorkerExit || !takesInterim?.(message)) resolve(message);
        };
        if (this.exit !== undefined) resolve(this.exit);
        // If the channel is closed, the process has died, and its exit is the response.
        else if (request !== undefined) this.process.send(request, () => undefined);
      });
      signal?.throwIfAborted();
      return response;
    } finally {
      this.onResponse = undefined;
      signal?.removeEventListener("abort", kill);
      this.keepParentAlive("unref");
    }
  }

  kill(): void {
    this.process.kill("SIGKILL");
  }

  private keepParentAlive(method: "ref" | "unref"): void {
    for (const handle of [this.process, this.process.channel, this.process.stderr as Socket | null])
      handle?.[method]();
  }

  private ended(how: string): void {
    this.exit ??= new WorkerExit(how);
    this.onResponse?.(this.exit);
  }
}

/** Starts workers on demand and reuses them, because a process is several times slower in its first run. */
export class WorkerPool<Worker extends { readonly isAlive: boolean; kill(): void }> {
  private readonly start: () => Worker;
  private readonly busy = new Set<Worker>();
  private returned: Worker[] = [];

  constructor(start: () => Worker) {
    this.start = start;
  }

  get idle(): readonly Worker[] {
    return this.returned;
  }

  /** Lends a worker to `work`, which kills it if it must not be used again. */
  async use<Result>(work: (worker: Worker) => Promise<Result>): Promise<Result> {
    this.returned = this.returned.filter(({ isAlive }) => isAlive);
    const worker = this.returned.pop() ?? this.start();
    this.busy.add(worker);
    try {
      return await work(worker);
    } finally {
      this.busy.delete(worker);
      this.returned.push(worker);
    }
  }

  /** Kills all workers, including the busy ones. */
  close(): void {
    for (const worker of [...this.returned, ...this.busy]) worker.kill();
  }
}

/** Runs `jobs` instances of a loop that takes its work from a shared source. */
export async function inParallel(jobs: number, loop: (job: number) => Promise<void>): Promise<void> {
  await Promise.all(Array.from({ length: jobs }, (_, job) => loop(job)));
}
