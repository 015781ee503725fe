import { mebibyte } from "../../base/units.ts";
import { type Failure, fitted, type RecordedError } from "../protocol/failure.ts";
import type { Receipt, Subscription } from "./deliveries.ts";
import type { Place } from "./open-deliveries.ts";
import type { StateTables, Table } from "./state-tables.ts";

/** A consumer's report of a failed attempt. */
export interface FailureReport {
  readonly error: RecordedError;
  readonly at: number;
}

/** Once the errors have this many characters in all, further ones are shortened. At twice as many, only times are stored. */
export const errorCharsMax: number = 32 * mebibyte;
const shortErrorBytes = 256;

const keyOf = ({ group, topic }: Subscription, { queue, offset }: Place): string =>
  `${group}@${topic}@${queue}@${offset}`;
const charsOf = (failure: Failure | undefined): number =>
  failure?.error === undefined ? 0 : JSON.stringify(failure.error).length;

/** The last errors of open deliveries. Empty before format 5. */
export class Failures {
  /** The size of the errors in `byDelivery`. */
  chars = 0;
  /** Each row belongs to an open delivery. */
  private readonly byDelivery: Table<Failure>;

  constructor(tables: StateTables) {
    this.byDelivery = tables.define("failures");
  }

  /** Call once the tables have been restored. */
  restored(): void {
    this.chars = 0;
    for (const failure of this.byDelivery.values()) this.chars += charsOf(failure);
  }

  of(message: Omit<Receipt, "attempt">): Failure | undefined {
    return this.byDelivery.size === 0 ? undefined : this.byDelivery.get(keyOf(message, message));
  }

  /** The failure that a report would leave. */
  after(message: Omit<Receipt, "attempt">, { error, at }: FailureReport): Failure {
    return { error, firstFailedAt: this.of(message)?.firstFailedAt ?? at, lastFailedAt: at };
  }

  record(message: Omit<Receipt, "attempt">, report: FailureReport): void {
    const { error: _, ...times } = this.after(message, report);
    this.chars -= charsOf(this.of(message));
    const error = this.chars < errorCharsMax ? report.error : fitted(report.error, shortErrorBytes);
    const failure = this.chars < 2 * errorCharsMax && error !== undefined ? { error, ...times } : times;
    this.chars += charsOf(failure);
    this.byDelivery.set(keyOf(message, message), failure);
  }

  /** Call for the deliveries that are closed. */
  forget(subscription: Subscription, closed: Iterable<Place>): void {
    if (this.byDelivery.size === 0) return;
    for (const place of closed) {
      const key = keyOf(subscription, place);
      this.chars -= charsOf(this.byDelivery.get(key));
      this.byDelivery.delete(key);
    }
  }
}
