import { setTimeout as pause } from "node:timers/promises";
import { LogError } from "../../../core/base/errors.ts";
import { responseCodes } from "../../../core/broker/protocol/codes.ts";
import type { RemotingCommand } from "../../../core/broker/protocol/remoting.ts";

/** A broker misses a pop that it is serving at that moment. */
const repeatMs = 200;
let lastPopId = 0;

interface SentPop {
  withdraw(): Promise<RemotingCommand>;
}

/** Ends the pops of one call at their broker, once the consumer has left. */
export class PopWithdrawal {
  readonly popId: string = String(++lastPopId);
  /** The pop that has no response yet. */
  private current: SentPop | undefined;
  private hasBegun = false;

  /** @param withdraw sends the request that withdraws this pop. */
  watch(response: Promise<unknown>, withdraw: SentPop["withdraw"]): void {
    const pop = { withdraw };
    const answered = (): void => {
      if (this.current === pop) this.current = undefined;
    };
    this.current = pop;
    response.then(answered, answered);
    if (this.hasBegun) void this.repeat(pop);
  }

  begin(): void {
    if (this.hasBegun) return;
    this.hasBegun = true;
    if (this.current !== undefined) void this.repeat(this.current);
  }

  private async repeat(pop: SentPop): Promise<void> {
    try {
      // After any failure, the pop ends soon too: the broker is old, has stepped down, or is disconnected.
      while (this.current === pop && (await pop.withdraw()).code === responseCodes.success)
        await pause(repeatMs, undefined, { ref: false });
    } catch (error) {
      if (!(error instanceof LogError)) throw error;
    }
  }
}
