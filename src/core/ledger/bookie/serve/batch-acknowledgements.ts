import type { Clock } from "../../../io/clock.ts";
import type { AddResponse } from "../../protocol/response.ts";

/**
 * Merges the acknowledgements of consecutive adds of one batch into one response. None waits beyond the next turn:
 * the rest of its batch may be queued behind other connections, and a client takes silence for a failure.
 */
export class BatchAcknowledgements {
  private readonly clock: Pick<Clock, "soon">;
  private readonly batchSize: number;
  private readonly send: (response: AddResponse, count: number) => void;
  /** While it is set, the adds at positions [start, end) are acknowledged like it, and a flush is scheduled. */
  private first: AddResponse | undefined;
  private start = 0;
  private end = 0;

  constructor(clock: Pick<Clock, "soon">, batchSize: number, send: BatchAcknowledgements["send"]) {
    this.clock = clock;
    this.batchSize = batchSize;
    this.send = send;
  }

  /** @param position that of the add in its batch. */
  add(position: number, response: AddResponse): void {
    if (position !== this.end || response.tailed !== this.first?.tailed) this.flush();
    if (this.first === undefined) {
      this.first = response;
      this.start = position;
      this.clock.soon(() => this.flush());
    }
    this.end = position + 1;
    if (this.end === this.batchSize) this.flush();
  }

  private flush(): void {
    const { first } = this;
    this.first = undefined;
    if (first !== undefined) this.send(first, this.end - this.start);
  }
}
