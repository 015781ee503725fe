import type { StreamFault } from "./fault.ts";
import { isRejected, type ProxyOutcome, type ProxyWrite } from "./proxy-protocol.ts";
import type { WriteProxy } from "./write-proxy.ts";

/**
 * How many rejected streams are remembered per client. The client is expected to send their records
 * elsewhere.
 */
const rejectedStreamsMax = 100_000;

interface Rejection {
  readonly attempt: number;
  readonly outcome: ProxyOutcome;
}

/** One client's connection to a proxy. Preserves the order of each stream's records. */
export class ProxySession {
  private readonly proxy: WriteProxy;
  private readonly rejections = new Map<string, Rejection>();

  constructor(proxy: WriteProxy) {
    this.proxy = proxy;
  }

  receive({ stream, attempt, payload, txid }: ProxyWrite, respond: (outcome: ProxyOutcome) => void): void {
    const before = this.rejections.get(stream);
    if (before !== undefined && attempt <= before.attempt) return respond(before.outcome);
    this.proxy.write(stream, payload, txid, (error, written) => {
      const outcome: ProxyOutcome = error === undefined ? written : { fault: error as StreamFault };
      if (isRejected(outcome)) this.recordRejection(stream, { attempt, outcome });
      respond(outcome);
    });
  }

  private recordRejection(stream: string, one: Rejection): void {
    this.rejections.delete(stream);
    this.rejections.set(stream, one);
    const [oldest] = this.rejections.keys();
    if (this.rejections.size > rejectedStreamsMax && oldest !== undefined) this.rejections.delete(oldest);
  }
}
