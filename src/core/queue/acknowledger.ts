import { runSteps, type Task } from "../base/task.ts";
import { millisecond } from "../base/units.ts";
import { receiptsMax } from "../broker/limits.ts";
import { requests, responseCodes } from "../broker/protocol/codes.ts";
import type { RemotingCommand } from "../broker/protocol/remoting.ts";
import type { Lease, LeaseTerms } from "./lease.ts";

interface Completion {
  readonly lease: Lease;
  /** Receives undefined if no broker has responded. */
  readonly done: (response: RemotingCommand | undefined) => void;
}

/** Acknowledges the jobs that a worker completes in one turn with one request to each broker group. */
export class Acknowledger {
  private readonly terms: LeaseTerms;
  /** By broker group. A flush is scheduled while there are any. */
  private unsent = new Map<string, Completion[]>();

  constructor(terms: LeaseTerms) {
    this.terms = terms;
  }

  add(lease: Lease, done: Completion["done"]): void {
    lease.end();
    if (this.unsent.size === 0) this.terms.clock.soon(() => this.flush());
    const completions = this.unsent.get(lease.brokerGroup) ?? [];
    completions.push({ lease, done });
    this.unsent.set(lease.brokerGroup, completions);
  }

  private flush(): void {
    const { unsent } = this;
    this.unsent = new Map();
    for (const [brokerGroup, completions] of unsent)
      for (let from = 0; from < completions.length; from += receiptsMax)
        runSteps(this.send(brokerGroup, completions.slice(from, from + receiptsMax)));
  }

  private *send(brokerGroup: string, batch: readonly Completion[]): Task<void> {
    const { clock, leaders, topic, group, leaseMs } = this.terms;
    const [only] = batch;
    if (only !== undefined && batch.length === 1)
      return only.done(yield* only.lease.settle(requests.ackMessage));
    const deadline = clock.monotonic() + leaseMs * millisecond;
    const receipts = batch.map(({ lease }) => lease.receipt).join(" ");
    const request = { code: requests.ackMessages, fields: { consumerGroup: group, topic, receipts } };
    const response = yield* leaders.call(brokerGroup, request, (mayHaveApplied) => {
      if (mayHaveApplied) for (const { lease } of batch) lease.mayBeSettled = true;
      return clock.monotonic() >= deadline;
    });
    const stale = response?.fields["stale"] ? new Set(response.fields["stale"].split(" ")) : undefined;
    for (const { lease, done } of batch)
      done(
        response && stale?.has(lease.receipt) ? { ...response, code: responseCodes.staleReceipt } : response,
      );
  }
}
