import type { QueueClient } from "../../prod/clients/queues/queue-client.ts";
import type { FailedJob } from "../../prod/clients/queues/queue-options.ts";
import { errorText, headlineOf } from "../../prod/clients/queues/recorded-errors.ts";
import { escapeControls } from "../../prod/platform/process/escape-controls.ts";
import { withSlowNotice } from "../command/slow-notice.ts";
import { dataFields } from "../log/log-output.ts";
import { dataText } from "./output.ts";
import type { ClientRun } from "./run.ts";

const jsonOf = ({ data, ...rest }: FailedJob): object => ({ ...rest, ...dataFields(data) });
const counted = (count: number, noun: string): string => `${count} ${noun}${count === 1 ? "" : "s"}`;

/** `quorumlog topic dead-letters` and `retries`. */
export async function listFailedJobs(
  run: ClientRun,
  jobs: AsyncIterable<FailedJob>,
  count: number = Number.POSITIVE_INFINITY,
): Promise<void> {
  let left = count;
  for await (const job of jobs) {
    const { id, topic, data, attempts, error } = job;
    const why =
      error === undefined ? [] : [[error, ...error.causes.slice(-1)].map(headlineOf).join(", caused by ")];
    const cells = [
      escapeControls(id),
      escapeControls(topic),
      dataText(data),
      counted(attempts, "attempt"),
      ...why,
    ];
    await run.print(jsonOf(job), cells.join("  "));
    if (--left === 0) return;
  }
}

/** `quorumlog topic dead-letters --id`. */
export async function showDeadLetter(
  run: ClientRun,
  client: QueueClient,
  group: string,
  id: string,
): Promise<void> {
  const time = (ms: number | undefined): string | undefined =>
    ms === undefined ? undefined : new Date(ms).toJSON();
  for await (const letter of client.deadLetters(group, { ...run.options, id })) {
    const facts = {
      id: letter.id,
      topic: letter.topic,
      key: letter.key,
      headers: JSON.stringify(letter.headers),
      data: dataText(letter.data),
      attempts: String(letter.attempts),
      sent: time(letter.sentAt),
      "first failed": time(letter.firstFailedAt),
      died: time(letter.diedAt),
    };
    const lines = Object.entries(facts).flatMap(([name, value]) =>
      value ? `${name.padEnd(14)}${escapeControls(value)}` : [],
    );
    const why = letter.error === undefined ? "No error is recorded." : errorText(letter.error);
    await run.print(jsonOf(letter), [...lines, "", why].join("\n"));
  }
}

/** `quorumlog topic replay`. @param id if undefined, all dead letters. */
export async function replayDeadLetters(
  run: ClientRun,
  client: QueueClient,
  group: string,
  id: string | undefined,
): Promise<void> {
  const replayed = await withSlowNotice(
    () => `still replaying the dead letters of ${group}`,
    () => client.replay(group, { ...run.options, ...(id !== undefined && { id }) }),
  );
  await run.print({ group, replayed }, `replayed ${counted(replayed, "dead letter")}`);
}

/** `quorumlog topic discard`. */
export async function discardDeadLetter(
  run: ClientRun,
  client: QueueClient,
  group: string,
  id: string,
): Promise<void> {
  const discarded = await client.discard(group, { ...run.options, id });
  await run.print({ group, discarded }, `discarded ${counted(discarded, "dead letter")}`);
}
