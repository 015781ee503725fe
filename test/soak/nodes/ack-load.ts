import { Abandoned } from "#harness/processes";
import { LogClient } from "#prod/clients/log/log-client";
import { Load } from "./load.ts";

export interface Acknowledged {
  /** Milliseconds since the Unix epoch, as in the nodes' logs. */
  readonly at: number;
  readonly term: number;
}

interface Waiter {
  readonly above: number;
  resolve(acknowledged: Acknowledged): void;
  reject(error: Error): void;
}

/** Wall time in milliseconds, with a fraction. */
export function wallMs(): number {
  return performance.timeOrigin + performance.now();
}

/** Keeps a fixed number of appends in flight on one client, and notices when a new leader acknowledges them. */
export class AckLoad extends Load {
  readonly client: LogClient;
  private waiter: Waiter | undefined;

  constructor(peers: string, inFlight: number, bytes: number) {
    super();
    this.client = new LogClient({ peers, name: "soak", timeoutMs: 20_000 });
    const payload = new Uint8Array(bytes).fill(66);
    this.start(() => this.append(payload), { lanes: inFlight });
  }

  private async append(payload: Uint8Array): Promise<void> {
    const { term } = await this.client.append(payload);
    if (this.waiter === undefined || term <= this.waiter.above) return;
    this.waiter.resolve({ at: wallMs(), term });
    this.waiter = undefined;
  }

  /**
   * Waits for the first acknowledgement in a later term, which excludes late acknowledgements from the old
   * leader.
   */
  next(term: number, msMax: number): Promise<Acknowledged> {
    if (this.isStopped) return Promise.reject(new Abandoned("the appends were ended"));
    return new Promise((resolve, reject) => {
      this.waiter = { above: term, resolve, reject };
      setTimeout(() => reject(new Error(`no append was acknowledged for ${msMax} ms`)), msMax).unref();
    });
  }

  /** Also closes the client, and rejects a pending call of `next`. */
  override async stop(): Promise<void> {
    this.waiter?.reject(new Abandoned("the appends were ended"));
    await Promise.race([super.stop(), pause(1_000)]);
    await this.client.close();
  }
}

export function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}
