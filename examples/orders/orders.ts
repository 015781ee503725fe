// The rules of an order. Each order is one stream of events, and its status is the type of its last event.
import { type EventClient, EventFault } from "quorumlog";

export type OrderEvent =
  | { readonly type: "placed"; readonly payByMs: number }
  | { readonly type: "paid" }
  | { readonly type: "expired" }
  | { readonly type: "shipped"; readonly parcel: string };

/** The status that an order must have before each event. */
const statusBefore = { placed: undefined, paid: "placed", expired: "placed", shipped: "paid" };

export async function historyOf(events: EventClient<OrderEvent>, order: string): Promise<OrderEvent[]> {
  const history: OrderEvent[] = [];
  for await (const commit of events.read(order)) history.push(...commit.events);
  return history;
}

/**
 * Adds an event to an order, unless it has that event already, so it is safe to call again after any error.
 * @returns false if the order's status forbids it, as for a payment after the order has expired.
 */
export async function record(
  events: EventClient<OrderEvent>,
  order: string,
  event: OrderEvent,
): Promise<boolean> {
  for (;;) {
    const history = await historyOf(events, order);
    if (history.some(({ type }) => type === event.type)) return true;
    if (history.at(-1)?.type !== statusBefore[event.type]) return false;
    try {
      await events.append(order, [event], { expectedVersion: history.length });
      return true;
    } catch (error) {
      // After a conflict, decide again from the new history.
      if (!(error instanceof EventFault) || error.code !== "conflict") throw error;
    }
  }
}
