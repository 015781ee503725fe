import { LogError } from "../../core/base/errors.ts";
import type { GroupStatus } from "../../core/node/status.ts";
import { type Embedded, type Embedding, embed } from "../servers/one-machine/embedded-server.ts";
import type { LocalServer } from "../servers/one-machine/local-server.ts";
import { imports, Sequence } from "../servers/one-machine/sequence.ts";

/** A server of a test cluster, across its restarts. Each step waits for the previous one, but a crash interrupts it. */
export class ServerSlot {
  readonly plan: LocalServer;
  private readonly embedding: Embedding;
  /** Set from the creation of a server until it begins to close. No two servers hold the directory at once. */
  private current: Embedded | undefined;
  private readonly steps = new Sequence();
  /** Each crash aborts and replaces it, which ends the steps that were requested earlier. */
  private crashes = new AbortController();

  constructor(plan: LocalServer, embedding: Embedding) {
    this.plan = plan;
    this.embedding = embedding;
  }

  get running(): Embedded["server"] | undefined {
    return this.current?.server;
  }

  /** Undefined unless it is a running member of a Raft group. */
  get status(): GroupStatus | undefined {
    const [group] = this.current?.node?.groups.values() ?? [];
    return group?.status();
  }

  start(): Promise<void> {
    const { signal } = this.crashes;
    return this.steps.run(async () => {
      if (this.current !== undefined) return;
      this.current = await imports.run(() => embed(this.plan, this.embedding));
      try {
        if (!signal.aborted) await unlessAborted(this.current.server.start(), signal);
        if (signal.aborted)
          throw new LogError("stopping", `${this.plan.name} was stopped during its startup`);
      } catch (error) {
        await this.close();
        throw error;
      }
    });
  }

  stop(): Promise<void> {
    const { signal } = this.crashes;
    return this.steps.run(async () => {
      try {
        if (this.current !== undefined && !signal.aborted)
          await unlessAborted(this.current.server.stop(), signal);
      } finally {
        // A stopped server leaves closing connections to the exit of its process.
        await this.close();
      }
    });
  }

  /** Takes effect before it returns. */
  async crash(): Promise<void> {
    this.crashes.abort();
    this.crashes = new AbortController();
    const closed = this.close();
    await Promise.all([closed, this.steps.run(() => closed)]);
  }

  private async close(): Promise<void> {
    const server = this.running;
    this.current = undefined;
    await server?.crash();
  }
}

/** The promises of a crashed server never settle. */
function unlessAborted(work: Promise<void>, signal: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    const onAbort = (): void => resolve();
    signal.addEventListener("abort", onAbort);
    work.then(resolve, reject).finally(() => signal.removeEventListener("abort", onAbort));
  });
}
