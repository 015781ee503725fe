import assert from "node:assert/strict";
import { checkDepartures } from "./departures/check.ts";
import { type Delivery, type History, type Send, unconsumed } from "./history.ts";

/** @throws AssertionError if the history breaks a guarantee of docs/operate/brokers.md. */
export function checkHistory(history: History): void {
  const { groups, sends, deliveries } = history;
  checkContents(history);
  checkDepartures(history.probes ?? []);
  for (const group of groups) {
    const lost = unconsumed(history, group);
    assert(
      lost.length === 0,
      `The ${group} consumers never consumed ${lost.length} of the acknowledged messages, such as "${lost[0]?.body}".`,
    );
    if (group === "pull") continue;
    const own = deliveries.filter((one) => one.group === group);
    checkRedeliveries(own);
    checkOrder(sends, own);
  }
}

/** Only messages that were sent are delivered, not before they are due, and a position holds one message. */
function checkContents({ sends, deliveries }: History): void {
  const sent = new Map(sends.map((send) => [send.body, send]));
  const stored = new Map<string, string>();
  for (const { body, position, at } of deliveries) {
    const send = sent.get(body);
    assert(send !== undefined, `"${body}" was delivered, but never sent.`);
    assert(send.outcome !== "rejected", `"${body}" was delivered, but its send was rejected: ${send.error}`);
    assert(send.decision !== "rollback", `"${body}" was delivered, but was rolled back.`);
    assert(
      at >= (send.dueAt ?? 0),
      `"${body}" was delivered ${(send.dueAt ?? 0) - at} ms before it was due.`,
    );
    const other = stored.get(position) ?? body;
    assert(other === body, `Position ${position} held both "${other}" and "${body}".`);
    stored.set(position, body);
  }
  for (const { body, offset, dueAt } of sends) {
    if (offset === undefined || dueAt !== undefined) continue;
    assert(
      [...stored].some(([position, held]) => held === body && position.endsWith(`:${offset}`)),
      `The send of "${body}" was acknowledged with offset ${offset}, but no consumer found it there.`,
    );
  }
}

/** A message is delivered again only after its invisible time, and never after its acknowledgement. */
function checkRedeliveries(deliveries: readonly Delivery[]): void {
  for (const first of deliveries)
    for (const next of deliveries) {
      if (next === first || next.position !== first.position || next.attempt < first.attempt) continue;
      const again = `"${first.body}" was delivered to the ${first.group} consumers again`;
      assert(next.attempt > first.attempt, `${again} with the same receipt.`);
      assert(first.acknowledgement?.outcome !== "acknowledged", `${again} after its acknowledgement.`);
      assert(next.at >= first.invisibleUntil, `${again} ${first.invisibleUntil - next.at} ms too early.`);
    }
}

/** A message of a message group is delivered only after a consumer has acknowledged the earlier ones. */
function checkOrder(sends: readonly Send[], deliveries: readonly Delivery[]): void {
  for (const [index, { body, messageGroup }] of sends.entries()) {
    const delivery = deliveries.find((one) => one.body === body);
    if (messageGroup === undefined || delivery === undefined) continue;
    // Each message group has one producer, which sends one message at a time.
    const previous = sends.findLast(
      (one, at) => at < index && one.messageGroup === messageGroup && one.outcome === "acknowledged",
    );
    if (previous === undefined) continue;
    assert(
      deliveries.some(
        (one) => one.body === previous.body && (one.acknowledgement?.startedAt ?? Infinity) <= delivery.at,
      ),
      `"${body}" was delivered to the ${delivery.group} consumers before they acknowledged "${previous.body}".`,
    );
  }
}
