import { deadLetterTopicOf, propertyNames } from "../../../core/broker/protocol/codes.ts";
import { propertyOf, type StoredMessage } from "../../../core/broker/protocol/message.ts";
import type { DeadLetterState } from "../../../core/broker/state/dead-letter-states.ts";
import { ownerOf } from "../../../core/broker/state/origins.ts";
import { jobOf } from "../../../core/queue/job-format.ts";
import { headlineOf } from "../../../prod/clients/queues/recorded-errors.ts";
import type { Cell } from "../../page/api.ts";
import { labelCell, muted, timeCell } from "./cells.ts";

/** A message in a listing. */
export interface Found {
  readonly message: StoredMessage;
  /** The name of its queue. */
  readonly queue: string;
  /** Of a dead letter, if its broker has reported that. */
  readonly state: DeadLetterState | undefined;
}

/** How a listing shows its messages. */
export interface Columns {
  readonly head: readonly string[];
  /** The cells before the size and the body. */
  cellsOf(found: Found): readonly Cell[];
}

const headlineCharsMax = 120;

/** The consumer group whose dead letters a topic holds. */
export function deadLetterGroupOf(topic: string): string | undefined {
  const group = ownerOf(topic);
  return group !== undefined && topic === deadLetterTopicOf(group) ? group : undefined;
}

export const stateCell = (state: DeadLetterState | undefined): Cell =>
  state === "dead" ? { text: state, style: "bad" } : muted(state ?? "unknown");

const messageColumns: Columns = {
  head: ["Stored", "Queue", "Offset", "Key", "Index keys", "Tag", "Size", "Body"],
  cellsOf: ({ message: { storedAt, queueOffset, properties }, queue }) => [
    timeCell(storedAt),
    labelCell(queue),
    `${queueOffset}`,
    ...[propertyNames.messageGroup, propertyNames.keys, propertyNames.tag].map((name) =>
      labelCell(propertyOf(properties, name)),
    ),
  ],
};

const deadLetterColumns = (hasState: boolean): Columns => ({
  head: ["Died", ...(hasState ? ["State"] : []), "Topic", "Key", "Attempts", "Error", "Size", "Body"],
  cellsOf({ message, state }) {
    const { topic, key, failure } = jobOf(message);
    const error = failure?.error;
    return [
      timeCell(message.storedAt),
      ...(hasState ? [stateCell(state)] : []),
      labelCell(topic),
      labelCell(key),
      message.reconsumed,
      error === undefined
        ? muted("not recorded")
        : {
            ...labelCell(
              [error, ...error.causes.slice(-1)].map(headlineOf).join(", caused by "),
              headlineCharsMax,
            ),
            style: "prose",
          },
    ];
  },
});

/** @param hasState whether a dead letter's state is shown, which may change after it was read. */
export const columnsOf = (topic: string, hasState = false): Columns =>
  deadLetterGroupOf(topic) === undefined ? messageColumns : deadLetterColumns(hasState);
