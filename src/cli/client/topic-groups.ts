import { QueueClient } from "../../prod/clients/queues/queue-client.ts";
import { escapeControls } from "../../prod/platform/process/escape-controls.ts";
import { clientKeys } from "../../prod/servers/broker/access/client-keys.ts";
import { sumGroupCounts } from "../../prod/servers/broker/admin-responses.ts";
import { readClientTls } from "../command/client-tls.ts";
import { withSlowNotice } from "../command/slow-notice.ts";
import { dataFields } from "../log/log-output.ts";
import { dataText, tableText } from "./output.ts";
import type { ClientRun } from "./run.ts";
import type { TopicClient } from "./topic-client.ts";

const warn = (text: string): void => void process.stderr.write(`${escapeControls(text)}\n`);

/** `quorumlog topic groups`. @param topic if undefined, all topics. */
export async function showGroups(
  run: ClientRun,
  client: TopicClient,
  topic: string | undefined,
): Promise<void> {
  const { counts, isTruncated } = sumGroupCounts(await client.groupCounts(topic));
  if (run.json) for (const { isStopped: stopped, ...row } of counts) await run.print({ ...row, stopped }, "");
  else {
    const head = ["group", "topic", "waiting", "in flight", "retrying", "dead"];
    const rows = counts.map((row) => [
      row.group,
      row.topic,
      row.waiting,
      row.inFlight,
      row.retrying,
      row.dead,
    ]);
    await run.print({}, tableText(head, rows));
  }
  for (const row of counts.filter(({ isStopped }) => isStopped))
    warn(`${row.group} gets no new messages of ${row.topic}: it has reached maxUnacknowledgedMessages.`);
  if (!isTruncated) return;
  const remedy = topic === undefined ? " Name a topic." : "";
  warn(`There are too many groups for one request, so some are omitted or counted in part.${remedy}`);
}

/** @param nameServers all of them, so that the client can fail over. */
export async function withQueueClient(
  run: ClientRun,
  nameServers: string,
  work: (client: QueueClient) => Promise<void>,
): Promise<void> {
  // This reports an invalid file by its flag.
  if (run.tls !== undefined) readClientTls(run.tls);
  const client = new QueueClient({ nameServers, ...(run.tls && { tls: run.tls.files }), ...clientKeys() });
  try {
    await work(client);
  } finally {
    await client.close();
  }
}

/** `quorumlog topic dead-letters`. */
export async function listDeadLetters(
  run: ClientRun,
  client: QueueClient,
  group: string,
  count: number = Number.POSITIVE_INFINITY,
): Promise<void> {
  let left = count;
  for await (const { id, topic, key, headers, data } of client.deadLetters(group, run.options)) {
    const text = `${escapeControls(id)}  ${escapeControls(topic)}  ${dataText(data)}`;
    await run.print({ id, topic, key, headers, ...dataFields(data) }, text);
    if (--left === 0) return;
  }
}

/** `quorumlog topic replay`. */
export async function replayDeadLetters(run: ClientRun, client: QueueClient, group: string): Promise<void> {
  const replayed = await withSlowNotice(
    () => `still replaying the dead letters of ${group}`,
    () => client.replay(group, run.options),
  );
  await run.print({ group, replayed }, `replayed ${replayed} dead ${replayed === 1 ? "letter" : "letters"}`);
}
