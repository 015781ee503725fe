import type { Task } from "../../base/task.ts";
import { mebibyte } from "../../base/units.ts";
import { pause } from "../../io/pause.ts";
import type { BrokerContext } from "../context.ts";
import type { Located } from "../index/message-index.ts";
import { propertiesBytesOf } from "../protocol/message.ts";
import { type Filter, matches } from "./filter.ts";

export interface Inspected {
  readonly entry: Located;
  /** Undefined if it is unreadable. */
  readonly message: Uint8Array | undefined;
  readonly isRejected: boolean;
}

const entriesPerStepMax = 512;
const stepBytesMax = mebibyte;
/** The most messages that one request rejects, and the most that it reads. */
const rejectedMax = 16_384;
const readBytesMax = 8 * mebibyte;
/** In bytes of properties times operators. This much takes a few milliseconds at worst. */
const costPerTurn = 1_000_000;

/** One request's search for the messages that a filter selects: how far it may go, and in which steps. */
export class FilterScan {
  private readonly context: BrokerContext;
  private readonly filter: Filter;
  private skipsLeft: number;
  private rejected = 0;
  private readBytes = 0;
  private cost = 0;

  constructor(context: BrokerContext, filter: Filter) {
    this.context = context;
    this.filter = filter;
    this.skipsLeft = Math.min(context.state.capacity.skippedMax, rejectedMax);
  }

  /** Whether the request may reject one more message, and whether it may take another step. */
  get maySkip(): boolean {
    return this.skipsLeft > 0;
  }

  get mayRead(): boolean {
    return this.maySkip && this.readBytes < readBytesMax;
  }

  skip(): void {
    this.skipsLeft -= 1;
    this.rejected += 1;
  }

  /** The entries for the next step. Steps grow while the filter rejects, so little is read in vain. */
  stepFor(wanted: number): number {
    return Math.max(wanted, Math.min(entriesPerStepMax, this.rejected));
  }

  /** Reads and evaluates as many of the messages as fit in `bytesMax`, and at least one. */
  *inspect(entries: readonly Located[], bytesMax: number = stepBytesMax): Task<readonly Inspected[]> {
    const { filter, context } = this;
    const offsets = entries.map(({ location }) => location);
    const inspected: Inspected[] = [];
    for (const [at, message] of (yield* context.log.messages(offsets, bytesMax)).entries()) {
      const isRejected = message !== undefined && !matches(filter, message);
      inspected.push({ entry: entries[at] as Located, message, isRejected });
      this.readBytes += message?.length ?? 0;
      if (message === undefined || filter.sql === undefined) continue;
      this.cost += (propertiesBytesOf(message) + 256) * (filter.sql.operators + 8);
      if (this.cost < costPerTurn) continue;
      this.cost = 0;
      yield* pause(context.clock, 0);
    }
    return inspected;
  }
}
