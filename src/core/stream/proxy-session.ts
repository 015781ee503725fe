import type { StreamFault } from "./fault.ts";
import type { ProxyOutcome, ProxyWrite } from "./proxy-protocol.ts";
import { isTurnedAway } from "./proxy-protocol.ts";
import type { WriteProxy } from "./write-proxy.ts";

/**
 * How many rejected streams are remembered per client. The client is expected to send their records
 * elsewhere.
 */
const turnedAwayMax = 100_000;

interface TurnedAway {
  readonly attempt: number;
  readonly outcome: ProxyOutcome;
}

/** One client's connection to a proxy. Preserves the order of each stream's records. */
export class ProxySession {
  private readonly proxy: WriteProxy;
  private readonly turnedAway = new Map<string, TurnedAway>();

  constructor(proxy: WriteProxy) {
    this.proxy = proxy;
  }

  receive({ stream, attempt, payload, txid }: ProxyWrite, answer: (outcome: ProxyOutcome) => void): void {
    const before = this.turnedAway.get(stream);
    if (before !== undefined && attempt <= before.attempt) return answer(before.outcome);
    this.proxy.write(stream, payload, txid, (error, written) => {
      const outcome: ProxyOutcome = error === undefined ? written : { fault: error as StreamFault };
      if (isTurnedAway(outcome)) this.turnAway(stream, { attempt, outcome });
      answer(outcome);
    });
  }

  private turnAway(stream: string, one: TurnedAway): void {
    this.turnedAway.delete(stream);
    this.turnedAway.set(stream, one);
    const [oldest] = this.turnedAway.keys();
    if (this.turnedAway.size > turnedAwayMax && oldest !== undefined) this.turnedAway.delete(oldest);
  }
}
