import type { Done } from "../base/task.ts";
import type { Clock } from "../io/clock.ts";
import { FairAdmission, type Load } from "../io/fair-admission.ts";

interface Admission {
  readonly turns: FairAdmission<string>;
  /** The records that have no result yet. */
  pending: number;
}

/**
 * Lets the clients of each stream take turns, before their records get transaction ids. Each stream has its own window,
 * so that a stalled one holds up no other. The streams in turn share each connection to a bookie.
 *
 * It refuses nothing, because no record carries its deadline. A connection's own limits bound what waits here.
 */
export class StreamAdmission {
  private readonly clock: Clock;
  private readonly isOwned: (stream: string) => boolean;
  /** The streams that have pending records, or have had some and are owned. */
  private readonly streams = new Map<string, Admission>();

  constructor(clock: Clock, isOwned: (stream: string) => boolean) {
    this.clock = clock;
    this.isOwned = isOwned;
  }

  /**
   * @param client the records of one client start in call order, even if they arrive on different connections.
   * @param start may be called synchronously. It receives the callback to use instead of `done`.
   */
  submit<Result extends object>(
    { stream, client, bytes }: { readonly stream: string; readonly client: string; readonly bytes: number },
    done: Done<Result>,
    start: (done: Done<Result>) => void,
  ): void {
    const admission = this.streams.get(stream) ?? this.add(stream);
    admission.pending += 1;
    admission.turns.submit(client, {
      bytes,
      timeout: Number.POSITIVE_INFINITY,
      refuse: neverCalled,
      start: (ticket) =>
        start((error, result) => {
          admission.turns.finish(ticket, error === undefined && "dlsn" in result);
          admission.pending -= 1;
          if (admission.pending === 0) this.forgetIfUnused(stream);
          done(error, result);
        }),
    });
  }

  private add(stream: string): Admission {
    const admission = { turns: new FairAdmission<string>(this.clock), pending: 0 };
    this.streams.set(stream, admission);
    return admission;
  }

  /** Call when the proxy no longer owns a stream. */
  forgetIfUnused(stream: string): void {
    if (!this.isOwned(stream) && this.streams.get(stream)?.pending === 0) this.streams.delete(stream);
  }

  /** The wait is that of the slowest stream. */
  get load(): Load {
    const total = { expectedWait: 0, waitingBytes: 0, refusals: 0, isOverloaded: false };
    for (const { turns, pending } of this.streams.values()) {
      if (pending === 0) continue;
      const { expectedWait, waitingBytes, isOverloaded } = turns.load;
      total.expectedWait = Math.max(total.expectedWait, expectedWait);
      total.waitingBytes += waitingBytes;
      total.isOverloaded ||= isOverloaded;
    }
    return total;
  }
}

function neverCalled(): never {
  throw new Error("a record without a timeout is never refused");
}
