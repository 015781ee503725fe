import { aboutSubscription } from "../../../../core/broker/objects.ts";
import { requests } from "../../../../core/broker/protocol/codes.ts";
import type { OffsetCommit } from "../../../../core/broker/state/entries.ts";
import { codes } from "../model/codes.ts";
import { plainTopic } from "../model/commands.ts";
import { difference } from "../model/difference.ts";
import { type Fields, type Frame, parse } from "../model/frames.ts";
import { type Expected, forbidden, noTopic, offsetResponse, success } from "../model/responses.ts";
import { ClientCallModel } from "./client-calls.ts";
import type { Heartbeat } from "./clients.ts";
import { afterConfirmation, afterWrite, type MonitorContext } from "./context.ts";
import { ConsumerGroupModel, settingsOf } from "./groups.ts";
import type { Expectation, MonitoredLink, RequestObserver } from "./link.ts";
import type { Write } from "./log-tap.ts";
import { offsetFields } from "./reads.ts";
import { expectStart } from "./repairs.ts";
import { ResetModel } from "./resets.ts";

const commitTicksMax = 2;

/** The model of one broker's consumer groups: retry topics and offset commits. */
export class ConsumerModel {
  private readonly context: MonitorContext;
  private readonly calls: ClientCallModel;
  private readonly groups: ConsumerGroupModel;
  private readonly resets: ResetModel;
  /** The last entry that had been applied when each connection last pulled each queue. */
  private readonly pulledAt = new WeakMap<MonitoredLink, Map<string, number>>();
  /** The commits that wait for their shared entry. */
  private batch: { readonly offsets: OffsetCommit[]; readonly write: Write; ticks: number } | undefined;

  constructor(context: MonitorContext, observers: Map<number, RequestObserver>) {
    this.context = context;
    this.calls = new ClientCallModel(context);
    this.groups = new ConsumerGroupModel(context);
    this.resets = new ResetModel(context);
    observers.set(requests.resetClientOffset, this.resets.observe);
    for (const code of [requests.getConsumerRunningInfo, requests.consumeDirectly])
      observers.set(code, this.calls.observe);
  }

  /** @returns undefined for a request of another kind, and for a pull or pop that is admitted. */
  expect(link: MonitoredLink, request: Frame): Expectation | undefined {
    const { code, fields, body } = request;
    const { consumerGroup = "", producerGroup = "", group = "", topic = "" } = fields;
    const clients = this.context.clients();
    switch (code) {
      case requests.heartBeat:
        return this.heartbeat(link, parse(body));
      case requests.unregisterClient:
        clients.unregister(link, fields);
        return success;
      case requests.getConsumerListByGroup:
        return clients.list(consumerGroup);
      case requests.getConsumerConnections:
        return clients.connections(consumerGroup);
      case requests.getProducerConnections:
        return clients.producerConnections(producerGroup);
      case requests.getAllProducers:
        return clients.allProducers();
      case requests.getSubscription:
        return {
          code: codes.success,
          json: { group, topic, subscriptionData: clients.subscriptions(group).get(topic) },
        };
      case requests.getConsumerRunningInfo:
      case requests.consumeDirectly:
        return this.calls.expect(request);
      case requests.getConsumerGroup:
      case requests.getAllConsumerGroups:
      case requests.createConsumerGroup:
      case requests.createConsumerGroups:
      case requests.deleteConsumerGroup:
        return this.groups.expect(request);
      case requests.resetOffset:
        return this.resets.reset(fields);
      case requests.cloneOffsets:
        return this.resets.clone(fields);
      case requests.queryConsumerOffset:
        return this.queryOffset(fields);
      case requests.pullMessage:
      case requests.litePullMessage:
      case requests.popMessage:
      case requests.updateConsumerOffset:
      case requests.sendMessageBack:
      case requests.startGroup:
        return this.admit(link, request);
      default:
        return undefined;
    }
  }

  private admit(link: MonitoredLink, { code, fields }: Frame): Expectation | undefined {
    const { context, groups } = this;
    const { group: retried, consumerGroup: group = retried ?? "", topic = "" } = fields;
    const settings = settingsOf(context, group);
    const isRepair = fields["isRepair"] === "true" && topic === `%DLQ%${group}`;
    const isListing = isRepair && (code === requests.pullMessage || code === requests.litePullMessage);
    if (!isListing) groups.use([group]);
    if (!groups.admits(group)) return { code: codes.noGroup };
    if (code === requests.updateConsumerOffset)
      return this.isStale(link, fields) && Number(fields["commitOffset"]) > 0
        ? success
        : this.commit(fields, this.isConsumer(link, fields));
    if (code === requests.sendMessageBack)
      return retried !== undefined && settings.retryQueueNums === 0 ? success : undefined;
    if (code === requests.startGroup) return expectStart(context, fields);
    const member = context
      .clients()
      .consumers(group)
      .find((one) => one.link === link);
    const isBarred = member?.data?.messageModel === "BROADCASTING" && !settings.consumeBroadcastEnable;
    const isReadable = ((context.state().topics.get(topic)?.permission ?? 4) & 4) !== 0;
    if (code === requests.popMessage && fields["awaitResume"] === "true" && !settings.consumeEnable)
      return undefined;
    if (isBarred || !isReadable || (!settings.consumeEnable && !isRepair))
      return { ...forbidden, fields: { paused: "true" } };
    return code === requests.popMessage || isListing ? undefined : this.pull(link, fields);
  }

  /** A broker forwards only such commits. */
  isLiveCommit(link: MonitoredLink, fields: Fields): boolean {
    return this.isConsumer(link, fields) && !this.isStale(link, fields);
  }

  private isConsumer(link: MonitoredLink, { consumerGroup = "", topic, queueId }: Fields): boolean {
    return (
      link.isForwarded ||
      this.pulledAt.get(link)?.has(`${consumerGroup}/${topic}/${queueId}`) === true ||
      this.context
        .clients()
        .consumers(consumerGroup)
        .some((one) => one.link === link)
    );
  }

  /** Whether a connection last pulled a queue of a deleted topic of this name. */
  private isStale(link: MonitoredLink, { consumerGroup, topic = "", queueId }: Fields): boolean {
    const [state, at] = [
      this.context.state(),
      this.pulledAt.get(link)?.get(`${consumerGroup}/${topic}/${queueId}`),
    ];
    return at !== undefined && state.topics.has(topic) && state.isDeletedAfter(topic, at);
  }

  /** A pull follows a pending reset. Otherwise it may commit an offset. */
  private pull(link: MonitoredLink, fields: Fields): Expectation | undefined {
    const { consumerGroup: group = "", topic = "", queueId, queueOffset, sysFlag, commitOffset } = fields;
    const [state, queue, offset] = [this.context.state(), Number(queueId), Number(commitOffset)];
    if (!state.topics.has(topic)) return undefined;
    const isStale = this.isStale(link, fields);
    const position = this.context.history.base + this.context.applied();
    this.pulledAt.set(
      link,
      (this.pulledAt.get(link) ?? new Map()).set(`${group}/${topic}/${queueId}`, position),
    );
    const reset = state.resets.get(`${group}/${topic}/${queue}`)?.offset;
    if (reset !== undefined) {
      const next = offsetFields(state.queue(topic, queue), reset);
      if (Number(queueOffset) !== reset) return { code: codes.pullOffsetMoved, fields: next };
      return this.commit({ ...fields, commitOffset: String(reset) }, false, {
        code: codes.pullAgain,
        fields: next,
      });
    }
    const restart = state.committed(group, topic, queue) ?? state.queue(topic, queue).first;
    if (isStale && Number(queueOffset) > restart)
      return { code: codes.pullOffsetMoved, fields: offsetFields(state.queue(topic, queue), restart) };
    if (Number(sysFlag) % 2 === 1 && offset >= 0 && offset !== state.committed(group, topic, queue))
      this.commit(fields, true);
    return undefined;
  }

  private heartbeat(link: MonitoredLink, heartbeat: Heartbeat): Expected {
    const { context } = this;
    const state = context.state();
    context.clients().heartbeat(link, heartbeat);
    const named = heartbeat.consumerDataSet.map(({ groupName }) => groupName);
    const groups =
      context.isServing() && !context.isHandingOver()
        ? named.filter((group) => /^[\w%|-]{1,120}$/.test(group))
        : [];
    if (groups.length > 0) this.groups.use(groups);
    const missing = groups
      .filter((group) => this.groups.admits(group))
      .map((group) => plainTopic(`%RETRY%${group}`, settingsOf(context, group).retryQueueNums || 1))
      .filter(({ name }) => !state.topics.has(name) && state.admitsTopic(name));
    if (missing.length > 0)
      context.log.immediate.push({ commands: () => missing.map((topic) => ({ kind: "topic", topic })) });
    return { code: codes.success, fields: { IS_SUPPORT_HEART_BEAT_V2: "false", IS_SUB_CHANGE: "true" } };
  }

  private commit(
    { consumerGroup: group = "", topic = "", queueId, commitOffset }: Fields,
    isConsumer: boolean,
    response: Expected = success,
  ): Expectation {
    const { log, history } = this.context;
    const [state, queue] = [this.context.state(), Number(queueId)];
    if (!state.topics.has(topic)) return noTopic;
    if (
      state.offsets.size >= history.capacity.positionsMax &&
      state.committed(group, topic, queue) === undefined
    )
      return forbidden;
    if (this.batch === undefined || this.batch.write.isProposed === true) {
      const offsets: OffsetCommit[] = [];
      this.batch = { offsets, write: { commands: () => [{ kind: "offsets", offsets }] }, ticks: 0 };
      log.deferred.add(this.batch.write);
    }
    this.batch.offsets.push({
      group,
      topic,
      queue,
      offset: Number(commitOffset),
      ...(isConsumer && { isProgress: true }),
    });
    return afterWrite(this.batch.write, () => response);
  }

  /** Describes how an entry of offsets differs from the waiting commits. */
  explain(offsets: readonly OffsetCommit[]): string {
    const waiting = this.batch?.write.isProposed === true ? [] : this.batch?.offsets;
    return difference("offsets", offsets, waiting) ?? "no commit calls for the entry";
  }

  /** A query does not overtake an earlier commit. A new group has no offset, except in a young queue. */
  private queryOffset({
    consumerGroup: group = "",
    topic = "",
    queueId,
    setZeroIfNotFound,
  }: Fields): Expectation {
    const { context, batch } = this;
    if (batch !== undefined && batch.write.isProposed !== true) context.log.immediate.push(batch.write);
    return afterConfirmation(context, [codes.success, codes.notFound], () => {
      const [state, queue] = [context.state(), Number(queueId)];
      const [committed, { first, all }] = [state.committed(group, topic, queue), state.queue(topic, queue)];
      const popped = state.subscription(group, topic);
      const next = popped?.next[queue];
      const open = (popped?.open ?? []).filter((one) => one.queue === queue && one.offset >= first);
      if (next !== undefined)
        return offsetResponse(Math.min(Math.max(first, next), ...open.map(({ offset }) => offset)));
      if (committed !== undefined) return offsetResponse(committed);
      const isOld = first > 0 || all.length > context.history.capacity.youngQueueMax;
      return isOld || setZeroIfNotFound === "false" ? { code: codes.notFound } : offsetResponse(0);
    });
  }

  tick(): void {
    this.resets.tick();
    const { batch } = this;
    if (batch === undefined || batch.write.isProposed === true || batch.ticks++ < commitTicksMax) return;
    const about = batch.offsets.slice(0, 1).map(({ group, topic }) => aboutSubscription(group, topic));
    this.context.fail("broker-progress", about, "an offset commit is not appended");
  }
}
