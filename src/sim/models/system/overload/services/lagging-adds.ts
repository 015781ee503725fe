import type { Bookies } from "../../../../../core/ledger/client/bookies.ts";
import { observe } from "../../../../engine/hook.ts";

/** The adds of one entry. */
interface Adds {
  readonly bytes: number;
  unanswered: number;
  stored: number;
}

/** Follows the adds of ledger clients, to find the bookies that an ack quorum has outrun. */
export class LaggingAdds {
  private readonly ackQuorumSize: number;
  /** By ledger and entry id. Each has an unanswered add. */
  private readonly entries = new Map<string, Adds>();

  constructor(ackQuorumSize: number) {
    this.ackQuorumSize = ackQuorumSize;
  }

  watch(bookies: Pick<Bookies, "sendRequest">): void {
    observe(bookies, "sendRequest", (call, _bookie, request, _timeout, onResponse) => {
      if (request.type !== "add") return;
      const key = `${request.ledgerId}:${request.entryId}`;
      const adds = this.entries.getOrInsertComputed(key, () => ({
        bytes: request.body.length,
        unanswered: 0,
        stored: 0,
      }));
      adds.unanswered += 1;
      call.before(onResponse, (response) => {
        adds.unanswered -= 1;
        if (response?.status === "EOK") adds.stored += 1;
        if (adds.unanswered === 0) this.entries.delete(key);
      });
    });
  }

  private get outrun(): readonly Adds[] {
    return [...this.entries.values()].filter(({ stored }) => stored >= this.ackQuorumSize);
  }

  /** The size of the entries that an ack quorum has stored, and another bookie has yet to answer. */
  get bytes(): number {
    return this.outrun.reduce((sum, { bytes }) => sum + bytes, 0);
  }

  /** @returns whether every bookie has since answered for the entries that an ack quorum has stored by now. */
  catchUp(): () => boolean {
    const { outrun } = this;
    return () => outrun.every(({ unanswered }) => unanswered === 0);
  }
}
