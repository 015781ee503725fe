import { deadLetterTopicOf } from "../../../core/broker/protocol/codes.ts";
import type { ErrorSummary, RecordedError } from "../../../core/broker/protocol/failure.ts";
import type { StoredMessage } from "../../../core/broker/protocol/message.ts";
import type { DeadLetterState } from "../../../core/broker/state/dead-letter-states.ts";
import { originalTopicOf } from "../../../core/broker/state/origins.ts";
import { jobOf } from "../../../core/queue/job-format.ts";
import { errorText, headlineOf } from "../../../prod/clients/queues/recorded-errors.ts";
import { escapeControls, escapeControlsInLines } from "../../../prod/platform/process/escape-controls.ts";
import { quoted } from "../../../prod/platform/process/platform.ts";
import type { Page, Passage } from "../../page/api.ts";
import type { Brokers } from "./brokers.ts";
import { named, timeCell } from "./cells.ts";
import { columnsOf, stateCell } from "./message-columns.ts";
import { type ListingOptions, mergedMessages, topicCell } from "./messages.ts";
import { linkTo, type Visit } from "./pages.ts";
import { recordsTable, searchField, startField } from "./records.ts";

/** A `quorumlog topic` command for a shell. It names this cluster, whatever the shell's variables say. */
export function groupCommand({ snapshot }: Visit, verb: string, group: string, id?: string): string {
  const nameServers = snapshot.nameServers.map(({ name }) => name).join(";");
  const options = [...(id === undefined ? [] : ["--id", id]), "--name-server", nameServers];
  const words = group.startsWith("-") ? [...options, "--", group] : [group, ...options];
  return `quorumlog topic ${verb} ${words.map(quoted).join(" ")}`;
}

/** The dead letters that a group has not replayed, discarded or consumed; with the parameter `topic`, only its own. */
export async function deadJobsPart(
  visit: Visit,
  brokers: Brokers,
  group: string,
): Promise<Pick<Page, "fields" | "tables">> {
  const { topic } = visit.query;
  const holder = deadLetterTopicOf(group);
  const columns = columnsOf(holder);
  const options: ListingOptions = {
    columns,
    statesFor: group,
    // As in the counts, a letter whose topic is not recorded belongs to every topic.
    isHidden: ({ message, state = "dead" }) =>
      state !== "dead" || (topic !== undefined && (originalTopicOf(message) ?? topic) !== topic),
  };
  async function* letters() {
    const [stored, progress] = await Promise.all([brokers.topic(holder), brokers.progress(group, holder)]);
    const queues = stored.queues.map((queue) => {
      const { consumerOffset = 0 } =
        progress.queues.find(
          ({ brokerName, queueId }) => brokerName === queue.brokerName && queueId === queue.queueId,
        ) ?? {};
      return { ...queue, minOffset: Math.max(queue.minOffset, consumerOffset) };
    });
    yield* mergedMessages(visit, brokers, queues, options);
  }
  const table = { title: "Dead jobs", head: columns.head, empty: "There are no dead jobs here." };
  return {
    fields: [searchField(visit, "Search the jobs and their errors"), startField(visit, "time", "From time")],
    tables: [await recordsTable(visit, table, letters())],
  };
}

/** The messages of an error and its causes, with their line breaks. */
function errorPassage(error: RecordedError | undefined): Passage {
  if (error === undefined) {
    const text =
      "No error is recorded. The job's lease may have expired, or its consumer may not report errors.";
    return { title: "Error", kind: "note", text };
  }
  const textOf = (one: ErrorSummary): string => {
    const [message = "", ...rest] = one.message.split(/\r?\n/);
    return [headlineOf({ ...one, message }), ...rest.map(escapeControlsInLines)].join("\n");
  };
  return { title: "Error", kind: "error", text: [error, ...error.causes].map(textOf).join("\ncaused by ") };
}

const outcomes: { readonly [state in Exclude<DeadLetterState, "dead">]: string } = {
  replayed: "This job has been replayed. If it has died again, it is listed again under Dead jobs.",
  discarded: "This job has been discarded, and cannot be replayed.",
  consumed: "The group has consumed, replayed or skipped this job, so it cannot be replayed.",
};

function remediesOf(
  visit: Visit,
  group: string,
  id: string,
  state: DeadLetterState = "dead",
): readonly Passage[] {
  if (state !== "dead") return [{ title: "Replay", kind: "note", text: outcomes[state] }];
  // A producer chooses the id, and a terminal would act on its control characters.
  if (escapeControls(id) !== id) {
    const title = "Replay all dead jobs of the group; the id of this one cannot be typed";
    return [{ title, kind: "command", text: groupCommand(visit, "replay", group) }];
  }
  return [
    { title: "Replay this job", kind: "command", text: groupCommand(visit, "replay", group, id) },
    { title: "Or discard it", kind: "command", text: groupCommand(visit, "discard", group, id) },
  ];
}

/** Why a job died, and what to do about it. */
export function deadJobOf(
  visit: Visit,
  group: string,
  message: StoredMessage,
  state: DeadLetterState | undefined,
): Pick<Page, "trail" | "facts" | "passages"> {
  const { id, key = "", failure } = jobOf(message);
  const topic = originalTopicOf(message);
  const groupCell = named(group, linkTo(visit, "consumer", { group }));
  const error = failure?.error;
  return {
    trail: [
      named("Consumers", linkTo(visit, "consumers")),
      groupCell,
      named("Dead jobs", linkTo(visit, "consumer", { group, show: "dead" })),
      named(id),
    ],
    facts: [
      ["State", stateCell(state)],
      ["Topic", topic === undefined ? "" : topicCell(visit, topic)],
      ["Key", key && named(key)],
      ["Attempts", message.reconsumed],
      ["Sent", timeCell(message.bornAt)],
      ["First failed", timeCell(failure?.firstFailedAt)],
      ["Died", timeCell(message.storedAt)],
      ["Job id", named(id)],
    ],
    passages: [
      errorPassage(error),
      ...(error === undefined
        ? []
        : [{ title: "Stack trace", kind: "trace", text: errorText(error) } as const]),
      ...remediesOf(visit, group, id, state),
    ],
  };
}
