import { Argument, Command, InvalidArgumentError, Option } from "commander";
import { queueIdMax, queuesMax } from "../../core/broker/limits.ts";
import {
  defaultTopic,
  isGroupName,
  propertyNames,
  requests,
  topicNameRule,
} from "../../core/broker/protocol/codes.ts";
import { propertyOf } from "../../core/broker/protocol/message.ts";
import type { RemotingCommand } from "../../core/broker/protocol/remoting.ts";
import { originalTopicOf } from "../../core/broker/state/origins.ts";
import { type EncodedJob, encodeBatch } from "../../core/queue/job-format.ts";
import { plainBody } from "../../prod/clients/queues/compression.ts";
import type { QueueClient } from "../../prod/clients/queues/queue-client.ts";
import { CommandFault } from "../../prod/platform/process/command-fault.ts";
import { defaultNameServer } from "../../prod/platform/process/defaults.ts";
import { escapeControls } from "../../prod/platform/process/escape-controls.ts";
import { retained } from "../../prod/servers/broker/admin-responses.ts";
import {
  type AppendSource,
  type SourceValues,
  sourceOf,
  withClientOptions,
  withSourceOptions,
  withTlsOptions,
} from "../command/client-options.ts";
import { type Finish, matching, runActions, wholeNumber } from "../command/commander.ts";
import { dataFields } from "../log/log-output.ts";
import { newMessage, sendFields, uniqueIdOf } from "../mq/messages.ts";
import { serverList } from "./addresses.ts";
import { appendLines, readItem } from "./append-each.ts";
import { discardDeadLetter, listFailedJobs, replayDeadLetters, showDeadLetter } from "./failed-jobs.ts";
import { LineBatches } from "./line-batches.ts";
import { dataText, tableText } from "./output.ts";
import { type ClientRun, exitCodesHelp, runClient } from "./run.ts";
import { type Leader, TopicClient } from "./topic-client.ts";
import { setPaused, showGroups, warnIfNew, withQueueClient } from "./topic-groups.ts";
import { TopicReader } from "./topic-reader.ts";

interface CreateValues {
  readonly queues: number;
  readonly cluster?: string;
  readonly nameServer: string;
}

/** For a command that works without a broker group that is down, or reports that itself. */
const goOn = (): void => undefined;

interface SendValues extends SourceValues {
  readonly key?: string;
  readonly tag?: string;
  readonly queue?: number;
}

interface TailValues {
  readonly last?: number;
  readonly count?: number;
  readonly follow?: boolean;
}

/** `quorumlog topic`. @returns the exit code. */
export function topicCommand(args: readonly string[]): Promise<number> {
  return runActions(topicProgram, args);
}

export function topicProgram(finish: Finish = () => undefined): Command {
  const program = new Command("quorumlog topic")
    .description("A topic is a set of message queues on brokers, for QueueClient and RocketMQ's clients.")
    .addHelpText("after", exitCodesHelp);
  const define = (name: string, summary: string): Command => {
    const nameServer = new Option("--name-server <list>", "the name servers")
      .default(defaultNameServer)
      .env("NAMESRV_ADDR")
      .argParser((text) => (text.trim() === "" ? defaultNameServer : serverList(";")(text)));
    return withTlsOptions(
      withClientOptions(program.command(name).description(summary).addOption(nameServer)),
    );
  };
  const topicName = matching(topicNameRule, "1 to 127 letters, digits and the characters _ - % |");
  const named = (name: string, summary: string): Command =>
    define(name, summary).addArgument(new Argument("<name>", "the topic").argParser(topicName));
  const property = matching(/^\P{Cc}{1,1000}$/u, "1 to 1000 characters, without control characters");
  const act = async (
    command: Command,
    work: (run: ClientRun, client: TopicClient) => Promise<void>,
  ): Promise<void> => finish(await runClient(command, (run) => withClient(run, command, work)));
  const ofGroup = (name: string, summary: string): Command =>
    define(name, summary).addArgument(new Argument("<group>", "the consumer group").argParser(groupName));
  const actOnQueue = (
    command: Command,
    work: (run: ClientRun, client: QueueClient, topics: TopicClient) => Promise<void>,
  ): Promise<void> =>
    act(command, async (run, topics) => {
      // The name server knows no dead letters of a broker group that has no leader.
      await topics.leadersOfCluster(undefined, goOn);
      await withQueueClient(run, command.opts<{ nameServer: string }>().nameServer, (client) =>
        work(run, client, topics),
      );
    });

  named("create", "Create a topic. An existing one is not changed.")
    .option("--queues <n>", "the number of queues in each broker group", wholeNumber(1, queuesMax), 8)
    .option("--cluster <name>", "the broker cluster; needed only if there are several")
    .action((topic: string, values: CreateValues, command: Command) =>
      act(command, (run, client) => create(run, client, topic, values)),
    );
  define("list", "List the topics.")
    .option("--all", "include retry topics, dead-letter topics and RocketMQ's template topic TBW102")
    .action(({ all = false }: { all?: boolean }, command: Command) =>
      act(command, async (run, client) => {
        await client.leadersOfCluster(undefined);
        for (const topic of await client.topics())
          if (all || (topic !== defaultTopic && !/^%(RETRY|DLQ)%/.test(topic)))
            await run.print({ topic }, escapeControls(topic));
      }),
    );
  named("describe", "Show a topic's queues, their offsets and their leaders.").action(
    (topic: string, _, command: Command) => act(command, (run, client) => describe(run, client, topic)),
  );
  withSourceOptions(named("send", "Send a message, or many with --lines."), "message")
    .option("--key <text>", "a key by which to find it", property)
    .option("--tag <text>", "a tag by which consumers filter", property)
    .option("--queue <n>", "the queue (default: the broker chooses)", wholeNumber(0, queueIdMax))
    .action((topic: string, text: string | undefined, values: SendValues, command: Command) => {
      const source = sourceOf(text, values, command);
      return act(command, (run, client) => send(run, client, topic, source, values));
    });
  named("tail", "Read the messages of all queues, oldest first. No consumer group's offset is changed.")
    .option("-n, --last <n>", "begin with the last n messages", wholeNumber(0))
    .option("--count <n>", "stop after n messages", wholeNumber(1))
    .option("-f, --follow", "wait for new messages")
    .action((topic: string, values: TailValues, command: Command) =>
      act(command, (run, client) => tail(run, client, topic, values)),
    );
  define("groups", "Show each consumer group's waiting, in-flight, retrying, dead and scheduled messages.")
    .addArgument(new Argument("[name]", "the topic (default: all topics)").argParser(topicName))
    .action((topic: string | undefined, _, command: Command) =>
      act(command, (run, client) => showGroups(run, client, topic)),
    );
  for (const paused of [true, false])
    ofGroup(
      paused ? "pause" : "resume",
      `${paused ? "Stop" : "Continue"} the deliveries to a consumer group.`,
    )
      .option("--cluster <name>", "the broker cluster; needed only if there are several")
      .action((group: string, { cluster }: { cluster?: string }, command: Command) =>
        actOnQueue(command, async (run, client, topics) => {
          await setPaused(run, client, { group, cluster, paused });
          await warnIfNew(topics, group);
        }),
      );
  ofGroup("retries", "List the messages of a topic that wait for another attempt, with their errors.")
    .addArgument(new Argument("<name>", "the topic").argParser(topicName))
    .option("--count <n>", "stop after n messages", wholeNumber(1))
    .action((group: string, topic: string, { count }: { count?: number }, command: Command) =>
      actOnQueue(command, (run, client) =>
        listFailedJobs(run, client.retries(group, { ...run.options, topic }), count),
      ),
    );
  ofGroup("dead-letters", "List a consumer group's dead letters, with their errors. Nothing is changed.")
    .option("--count <n>", "stop after n dead letters", wholeNumber(1))
    .option("--id <id>", "show one dead letter, with its stack and causes", property)
    .action((group: string, { count, id }: { count?: number; id?: string }, command: Command) =>
      actOnQueue(command, (run, client) =>
        id === undefined
          ? listFailedJobs(run, client.deadLetters(group, run.options), count)
          : showDeadLetter(run, client, group, id),
      ),
    );
  ofGroup("replay", "Return a consumer group's dead letters to its consumers.")
    .option("--id <id>", "replay only this dead letter", property)
    .action((group: string, { id }: { id?: string }, command: Command) =>
      actOnQueue(command, (run, client) => replayDeadLetters(run, client, group, id)),
    );
  ofGroup("discard", "Give up one of a consumer group's dead letters.")
    .requiredOption("--id <id>", "the dead letter", property)
    .action((group: string, { id }: { id: string }, command: Command) =>
      actOnQueue(command, (run, client) => discardDeadLetter(run, client, group, id)),
    );
  named("delete", "Delete a topic with all its messages.")
    .option("-y, --yes", "do not ask for confirmation")
    .action((topic: string, _, command: Command) =>
      act(command, (run, client) => remove(run, client, topic)),
    );
  define("forget-brokers", "Stop waiting for a broker group that is gone for good.")
    .addArgument(
      new Argument("<name>", "its brokerName").argParser(matching(/^\P{Cc}{1,255}$/u, "1 to 255 characters")),
    )
    .option("-y, --yes", "do not ask for confirmation")
    .action((name: string, { nameServer }: { nameServer: string }, command: Command) =>
      act(command, (run, client) => forgetBrokers(run, client, name, nameServer)),
    );
  return program;
}

function groupName(text: string): string {
  if (isGroupName(text)) return text;
  throw new InvalidArgumentError("Allowed: 1 to 120 letters, digits and the characters _ - % |.");
}

async function withClient(
  run: ClientRun,
  command: Command,
  work: (run: ClientRun, client: TopicClient) => Promise<void>,
): Promise<void> {
  const servers = command.opts<{ nameServer: string }>().nameServer.split(";");
  const client = new TopicClient(run, await run.reach(servers, "name server", "--name-server"));
  try {
    await work(run, client);
  } finally {
    await client.close();
  }
}

async function create(
  run: ClientRun,
  client: TopicClient,
  topic: string,
  { queues, cluster, nameServer }: CreateValues,
): Promise<void> {
  const leaders = await client.leadersOfCluster(cluster, goOn);
  const clusters = [...new Set(leaders.map((leader) => leader.cluster))];
  if (clusters.length > 1)
    throw new CommandFault("bad-arguments", `choose a cluster with --cluster: ${clusters.join(", ")}`);
  await withQueueClient(run, nameServer, async (queue) => {
    const created = await queue.create(topic, { ...run.options, queues, cluster: clusters[0] });
    await run.print({ topic, created }, created ? `created ${topic}` : `${topic} already exists`);
  });
}

/** One name server that still knew the group would remind the brokers of it, so this needs all of them. */
async function forgetBrokers(
  run: ClientRun,
  client: TopicClient,
  brokerName: string,
  nameServers: string,
): Promise<void> {
  await run.confirm(
    `Go on without the broker group ${brokerName}? Its messages are abandoned, and keys move.`,
  );
  let wasKnown = false;
  await client.until(
    () => `the other broker groups have not yet dropped ${brokerName}`,
    "unknown",
    async () => {
      let isRecorded = false;
      for (const server of nameServers.split(";")) {
        const { fields } = await client.request("writes", server, requests.forgetBrokerGroup, { brokerName });
        wasKnown ||= fields["wasKnown"] === "true";
        isRecorded ||= fields["isRecorded"] === "true";
      }
      return !isRecorded;
    },
  );
  await run.print(
    { brokerGroup: brokerName, forgotten: wasKnown },
    wasKnown ? `forgot ${brokerName}` : `${brokerName} is not known`,
  );
}

async function describe(run: ClientRun, client: TopicClient, topic: string): Promise<void> {
  const queues = (await client.queues(topic)).map((one) => ({
    broker: one.brokerName,
    queue: one.queueId,
    minOffset: one.minOffset,
    maxOffset: one.maxOffset,
    messages: retained(one),
    leader: one.leader,
  }));
  const head = ["broker", "queue", "first offset", "next offset", "messages", "leader"];
  await run.print({ topic, queues }, tableText(head, queues.map(Object.values)));
}

async function send(
  run: ClientRun,
  client: TopicClient,
  topic: string,
  source: AppendSource,
  { key, tag, queue, lines }: SendValues,
): Promise<void> {
  const single = lines === true ? undefined : await readItem(run, source);
  const leaders = await client.leadersOfTopic(topic, queue === undefined ? goOn : undefined);
  // One group receives the whole input, so that it keeps its order. A given queue is always the same group's.
  const sorted = [...leaders].sort((a, b) => (a.brokerName < b.brokerName ? -1 : 1));
  const leader = sorted[queue === undefined ? Math.floor(Math.random() * sorted.length) : 0] as Leader;
  const route = await client.route(topic);
  const queues = route?.queueDatas.find(({ brokerName }) => brokerName === leader.brokerName)?.writeQueueNums;
  if (queue !== undefined && queues !== undefined && queue >= queues)
    throw new CommandFault(
      "bad-arguments",
      `--queue is ${queue}, but ${topic} has queues 0 to ${queues - 1}`,
    );
  const outgoing = { topic, key, tag, queue: queue?.toString() };
  const request = (batch: readonly EncodedJob[]): Promise<RemotingCommand> => {
    const [{ data, properties }] = batch as [EncodedJob];
    const isBatch = batch.length > 1;
    const fields = sendFields(outgoing, isBatch ? undefined : properties);
    const [code, body] = isBatch ? [requests.sendBatch, encodeBatch(batch)] : [requests.sendMessageV2, data];
    return client.request("writes", leader.address, code, fields, { body });
  };
  if (single === undefined) {
    const batches = new LineBatches(request);
    const one = (data: Uint8Array): Promise<void> =>
      batches.send({ data, properties: newMessage(outgoing).properties });
    const { count } = await appendLines(run, source, "messages", one, () => false);
    return await run.print({ topic, messages: count }, `sent ${count} messages`);
  }
  const { id, properties } = newMessage(outgoing);
  const { fields } = await request([{ data: single, properties }]);
  const sent = { id, queue: Number(fields["queueId"]), offset: Number(fields["queueOffset"]) };
  await run.print(
    { topic, broker: leader.brokerName, ...sent },
    `sent to queue ${sent.queue} of ${leader.brokerName} at offset ${sent.offset}`,
  );
}

async function tail(run: ClientRun, client: TopicClient, topic: string, values: TailValues): Promise<void> {
  const notify = (text: string): void => void process.stderr.write(`${escapeControls(text)}\n`);
  const reader = new TopicReader(client, topic, notify);
  const parts = [reader.stored(values.last), ...(values.follow === true ? [reader.follow()] : [])];
  let left = values.count ?? Number.POSITIVE_INFINITY;
  for (const part of parts)
    for await (const { brokerName: broker, message } of part) {
      const { queue, queueOffset: offset, storedAt, properties } = message;
      const key = propertyOf(properties, propertyNames.keys);
      const tag = propertyOf(properties, propertyNames.tag);
      const originalTopic = originalTopicOf(message);
      const origin = originalTopic === undefined ? "" : `${escapeControls(originalTopic)}  `;
      const body = plainBody(message);
      await run.print(
        {
          broker,
          queue,
          offset,
          id: uniqueIdOf(message),
          storedAt,
          key,
          tag,
          originalTopic,
          ...dataFields(body),
        },
        `${`${queue}:${offset}`.padEnd(10)}  ${origin}${dataText(body)}`,
      );
      left -= 1;
      if (left === 0) return;
    }
}

async function remove(run: ClientRun, client: TopicClient, topic: string): Promise<void> {
  if (topic === defaultTopic)
    throw new CommandFault("bad-arguments", `${topic} is the template for new topics and cannot be deleted`);
  const leaders = await client.leadersOfTopic(topic);
  await run.confirm(`Delete topic ${topic} with all its messages?`);
  for (const { address } of leaders)
    await client.request("writes", address, requests.deleteTopicInBroker, { topic });
  await client.forget(topic);
  await client.until(
    () => "the name server still lists the topic",
    "unknown",
    async () => {
      return (await client.route(topic)) === undefined;
    },
  );
  await run.print({ topic, deleted: true }, `deleted ${topic}`);
}
