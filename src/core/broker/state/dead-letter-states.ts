import { deadLetterTopicOf } from "../protocol/codes.ts";
import type { BrokerState } from "./broker-state.ts";
import type { Subscription } from "./deliveries.ts";
import type { Resolution } from "./group-messages.ts";
import type { Delivery, Place } from "./open-deliveries.ts";
import { nextOffset } from "./unfinished.ts";

/** `consumed`: a consumer of the group has acknowledged it, the group was moved past it, or it was replayed before format 5. */
export type DeadLetterState = "dead" | Resolution | "consumed";

/** A message in a group's dead-letter topic. */
export interface Letter extends Place {
  readonly group: string;
}

export const isOwnDeadLetters = ({ group, topic }: Subscription): boolean =>
  topic === deadLetterTopicOf(group);

export function stateOfLetter(state: BrokerState, { group, queue: id, offset }: Letter): DeadLetterState {
  const topic = deadLetterTopicOf(group);
  const queue = state.queue(topic, id);
  const isUnfinished =
    offset >= nextOffset(state, { group, topic }, queue)
      ? offset < queue.end
      : state.deliveries.find({ group, topic, queue: id, offset }) !== undefined;
  return state.groupMessages.resolutionOf(queue, offset) ?? (isUnfinished ? "dead" : "consumed");
}

/**
 * Finishes a dead letter out of order. One that the group's progress has not reached is only marked, and is skipped
 * later. The group must have progress on its dead letters.
 */
export function resolveLetter(state: BrokerState, letter: Letter, resolution: Resolution): void {
  const message = { ...letter, topic: deadLetterTopicOf(letter.group) };
  const delivery = state.deliveries.find(message);
  if (delivery !== undefined) state.deliveries.acknowledge({ ...message, attempt: delivery.attempt });
  state.groupMessages.resolve(state.queue(message.topic, letter.queue), letter.offset, resolution);
  skipResolved(state, message);
}

/** Moves a group past the resolved letters that it would take next, so that retention need not keep them. */
function skipResolved(state: BrokerState, { group, topic }: Subscription): void {
  for (const queue of state.queuesOf(topic)) {
    const next = nextOffset(state, { group, topic }, queue);
    let offset = next;
    while (offset < queue.end && state.groupMessages.resolutionOf(queue, offset) !== undefined) offset += 1;
    // No open delivery is that late, so this closes none.
    if (offset > next) state.deliveries.reset({ group, topic, queue: queue.id, offset }, offset);
  }
}

/** Closes the resolved letters among those that a take of a group's own dead letters has opened. @returns the others. */
export function withoutResolved(
  state: BrokerState,
  { group, topic }: Subscription,
  taken: readonly Delivery[],
): readonly Delivery[] {
  const isResolved = ({ queue, offset, origin }: Delivery): boolean =>
    origin === undefined && state.groupMessages.resolutionOf({ topic, id: queue }, offset) !== undefined;
  for (const delivery of taken.filter(isResolved))
    state.deliveries.acknowledge({ group, topic, ...delivery });
  skipResolved(state, { group, topic });
  return taken.filter((delivery) => !isResolved(delivery));
}
