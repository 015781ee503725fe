import type { GroupCount } from "../../core/broker/consume/group-counts.ts";
import { QueueClient } from "../../prod/clients/queues/queue-client.ts";
import { escapeControls } from "../../prod/platform/process/escape-controls.ts";
import { clientKeys } from "../../prod/servers/broker/access/client-keys.ts";
import { sumGroupCounts } from "../../prod/servers/broker/admin-responses.ts";
import { readClientTls } from "../command/client-tls.ts";
import { tableText } from "./output.ts";
import type { ClientRun } from "./run.ts";
import type { TopicClient } from "./topic-client.ts";

const warn = (text: string): void => void process.stderr.write(`${escapeControls(text)}\n`);

/** `quorumlog topic groups`. @param topic if undefined, all topics. */
export async function showGroups(
  run: ClientRun,
  client: TopicClient,
  topic: string | undefined,
): Promise<void> {
  const { counts, scheduled, isTruncated } = sumGroupCounts(await client.groupCounts(topic));
  const scheduledIn = new Map(scheduled);
  const withoutGroup = [...scheduledIn.keys()].filter((name) => !counts.some((row) => row.topic === name));
  const rowOf = (name: string, row?: GroupCount) => ({
    group: row?.group ?? null,
    topic: name,
    waiting: row?.waiting ?? null,
    inFlight: row?.inFlight ?? null,
    retrying: row?.retrying ?? null,
    dead: row?.deadOfTopic ?? null,
    scheduled: scheduled === undefined ? null : (scheduledIn.get(name) ?? 0),
    paused: row?.isPaused ?? false,
    stopped: row?.isStopped ?? false,
  });
  const rows = [
    ...counts.map((row) => rowOf(row.topic, row)),
    ...withoutGroup.sort().map((name) => rowOf(name)),
  ];
  if (run.json) for (const row of rows) await run.print(row, "");
  else {
    const head = ["group", "topic", "waiting", "in flight", "retrying", "dead", "scheduled"];
    const cells = rows.map(({ paused: _, stopped: __, ...row }) =>
      Object.values(row).map((cell) => cell ?? "-"),
    );
    await run.print({}, tableText(head, cells));
  }
  for (const group of new Set(counts.filter(({ isPaused }) => isPaused).map((row) => row.group)))
    warn(`${group} is paused. Resume it with \`quorumlog topic resume ${group}\`.`);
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

/** `quorumlog topic pause` and `resume`. */
export async function setPaused(
  run: ClientRun,
  client: QueueClient,
  {
    group,
    cluster,
    paused,
  }: { readonly group: string; readonly cluster: string | undefined; readonly paused: boolean },
): Promise<void> {
  await client[paused ? "pause" : "resume"](group, { ...run.options, cluster });
  await run.print({ group, paused }, `${paused ? "paused" : "resumed"} ${group}`);
}

/** A group can be paused before its first consumer starts, but a misspelt name is more likely. */
export async function warnIfNew(client: TopicClient, group: string): Promise<void> {
  const { counts, isTruncated } = sumGroupCounts(await client.groupCounts(undefined));
  if (isTruncated || counts.some((row) => row.group === group)) return;
  warn(
    `No consumer group named ${group} has consumed anything yet. \`quorumlog topic groups\` lists those that have.`,
  );
}
