import { randomBytes } from "node:crypto";
import { setTimeout as pause } from "node:timers/promises";
import { LogError } from "../../../../core/base/errors.ts";
import { responseCodes } from "../../../../core/broker/protocol/codes.ts";
import type { Fields, RemotingCommand } from "../../../../core/broker/protocol/remoting.ts";

/** A broker of the previous release misses a pop that it is serving at that moment. */
const repeatMs = 200;
const popIdPrefix = randomBytes(9).toString("base64url");
let lastPopId = 0;

interface SentPop {
  withdraw(): Promise<RemotingCommand>;
}

/** The pops of one call. They wait at the broker until the call's time is up, or are withdrawn once the consumer has left. */
export class LongPop {
  readonly until: number;
  /** The pop that has no response yet. */
  private current: SentPop | undefined;
  private isWithdrawn = false;

  /** @param until on the clock of `performance.now`. */
  constructor(until: number) {
    this.until = until;
  }

  /** For a pop that is sent now. Each has its own id, because the loss of an earlier one may be reported later. */
  nextFields(): Fields {
    return {
      popId: `${popIdPrefix}${++lastPopId}`,
      reportsLoss: "true",
      longPollTime: String(Math.max(0, Math.ceil(this.until - performance.now()))),
    };
  }

  /** @param withdraw sends the request that withdraws this pop. */
  watch(response: Promise<unknown>, withdraw: SentPop["withdraw"]): void {
    const pop = { withdraw };
    const answered = (): void => {
      if (this.current === pop) this.current = undefined;
    };
    this.current = pop;
    response.then(answered, answered);
    if (this.isWithdrawn) void this.repeat(pop);
  }

  withdraw(): void {
    if (this.isWithdrawn) return;
    this.isWithdrawn = true;
    if (this.current !== undefined) void this.repeat(this.current);
  }

  private async repeat(pop: SentPop): Promise<void> {
    try {
      // After any failure, the pop ends soon too: the broker has stepped down or is disconnected.
      while (this.current === pop && (await pop.withdraw()).code === responseCodes.success)
        await pause(repeatMs, undefined, { ref: false });
    } catch (error) {
      if (!(error instanceof LogError)) throw error;
    }
  }
}
