import { commandsMax } from "../../commitlog/limits.ts";
import type { BrokerContext } from "../context.ts";
import type { RemotingResponse } from "../protocol/remoting-server.ts";
import type { Subscription } from "../state/deliveries.ts";
import { receiptEntry } from "../state/entries.ts";
import type { Delivery } from "../state/open-deliveries.ts";
import { receiptFor } from "./receipts.ts";

/** A pop whose consumer reports it if the response does not arrive. */
export interface NamedPop extends Subscription {
  readonly popId: string;
}

export const popKeyOf = ({ group, topic, popId }: NamedPop): string => `${group}@${topic}@${popId}`;
const keyOf = (pop: NamedPop, { queue, offset, origin }: Delivery): string =>
  `${popKeyOf(pop)}@${queue}:${offset}:${origin}`;

/**
 * Ends the leases of messages that a pop has taken and not delivered: those that did not fit into its response, and
 * all if that was lost. They become surplus, which keeps its receipt, so returning one twice would lease it to two
 * consumers. A returned delivery no longer names its pop, and until that entry is applied, this class remembers it.
 */
export class PopReturns {
  private readonly context: BrokerContext;
  private readonly unapplied = new Set<string>();

  constructor(context: BrokerContext) {
    this.context = context;
  }

  /** Those of some deliveries that a pop still holds. */
  heldBy(pop: NamedPop, deliveries: readonly Delivery[]): readonly Delivery[] {
    return deliveries.filter(
      (delivery) =>
        this.context.state.deliveries.find(receiptFor(pop, delivery))?.popId === pop.popId &&
        !this.unapplied.has(keyOf(pop, delivery)),
    );
  }

  /** @param held from `heldBy`. @param now milliseconds since the Unix epoch. */
  append(
    pop: NamedPop,
    held: readonly Delivery[],
    now: number,
    done: (result: RemotingResponse) => void,
  ): void {
    if (held.length === 0) return done({});
    let [left, result]: [number, RemotingResponse] = [held.length, {}];
    // The log takes a limited number of entries at once, and the refusal of one part must not hold back the others.
    for (let from = 0; from < held.length; from += commandsMax) {
      const part = held.slice(from, from + commandsMax);
      const keys = part.map((delivery) => keyOf(pop, delivery));
      for (const key of keys) this.unapplied.add(key);
      const entries = part.map((delivery) => receiptEntry({ ...receiptFor(pop, delivery), until: now }));
      this.context.log.append(entries, (refusal) => {
        if (refusal === undefined) for (const key of keys) this.unapplied.delete(key);
        result = refusal ?? result;
        left -= part.length;
        if (left === 0) done(result);
      });
    }
  }

  /** Call when the surplus is forgotten. */
  clear(): void {
    this.unapplied.clear();
  }
}
