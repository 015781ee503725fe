import type { Death } from "../produce/sends.ts";
import { causesMax, errorField } from "../protocol/failure.ts";
import type { Fields } from "../protocol/remoting.ts";
import type { BrokerState } from "../state/broker-state.ts";
import type { Receipt } from "../state/deliveries.ts";
import type { ReceiptChange } from "../state/entries.ts";

/** What a request to retry a message adds to its entry. Earlier formats have no place for an error. */
export function reportIn(state: BrokerState, fields: Fields, now: number): Pick<ReceiptChange, "failure"> {
  const error = state.format >= 5 ? errorField(fields["error"], "header.error") : undefined;
  return error === undefined ? {} : { failure: { error, at: now } };
}

/** The field `failures` of a pop's response has a `Failure` or null for each message, unless none has failed. */
export function failuresField({ deliveries }: BrokerState, receipts: readonly Receipt[]): Fields {
  const failures = receipts.map((receipt) => deliveries.failures.of(receipt));
  return failures.some(Boolean) ? { failures: JSON.stringify(failures) } : {};
}

/**
 * Describes a message that a take has found to be out of attempts. No consumer receives that last delivery.
 * @param reportsErrors whether the consumer would have sent it to the dead letters itself, had a handler failed.
 */
export function deathByExhaustion(
  { deliveries: { failures } }: BrokerState,
  receipt: Receipt,
  { reportsErrors, now }: { readonly reportsErrors: boolean; readonly now: number },
): Death {
  const [attempts, last] = [receipt.attempt - 1, failures.of(receipt)];
  if (!reportsErrors) return { attempts, failure: last };
  const { causes = [], ...earlier } = last?.error ?? { name: "", message: "" };
  const error = {
    name: "NoResult",
    message:
      "no handler reported a result for its last deliveries: its workers crashed, or lost their leases",
    causes: last?.error === undefined ? [] : [earlier, ...causes].slice(0, causesMax),
  };
  return { attempts, failure: failures.after(receipt, { error, at: now }) };
}
