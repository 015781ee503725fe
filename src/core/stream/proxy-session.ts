import type { Done } from "../base/task.ts";
import { StreamFault } from "./fault.ts";
import { isRetried, type ProxyOutcome, type ProxyWrite } from "./proxy-protocol.ts";
import type { WriteProxy, Written } from "./write-proxy.ts";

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

  receive(write: ProxyWrite, respond: (outcome: ProxyOutcome) => void): void {
    const { stream, attempt, payload, txid, origin, unreachable } = write;
    const earlierRejection = (): ProxyOutcome | undefined => {
      const before = this.rejections.get(stream);
      return before !== undefined && attempt <= before.attempt ? before.outcome : undefined;
    };
    const rejection = earlierRejection();
    if (rejection !== undefined) return respond(rejection);
    const done: Done<Written> = (error, written) => {
      const outcome: ProxyOutcome = error === undefined ? written : { fault: error as StreamFault };
      if (isRetried(outcome, origin !== undefined) && earlierRejection() === undefined)
        this.recordRejection(stream, { attempt, outcome: forLaterRecords(outcome) });
      respond(outcome);
    };
    this.proxy.write(stream, payload, txid, done, { origin, unreachable, earlierRejection });
  }

  private recordRejection(stream: string, rejection: Rejection): void {
    this.rejections.delete(stream);
    this.rejections.set(stream, rejection);
    const [oldest] = this.rejections.keys();
    if (this.rejections.size > rejectedStreamsMax && oldest !== undefined) this.rejections.delete(oldest);
  }
}

/** Unlike the record that failed, those after it are certainly not written. */
function forLaterRecords(outcome: ProxyOutcome): ProxyOutcome {
  if (!("fault" in outcome) || outcome.fault.retry !== "unknown") return outcome;
  return { fault: new StreamFault("closed", outcome.fault.message) };
}
