import { mebibyte, millisecond } from "../../../../core/base/units.ts";
import { codeName } from "../describe.ts";
import { codes, pullFlags } from "../model/codes.ts";
import { difference } from "../model/difference.ts";
import { type Fields, type Frame, parse } from "../model/frames.ts";
import {
  countThatFits,
  forPull,
  forRemoting,
  type Message,
  type MessageFilter,
  readMessages,
} from "../model/messages.ts";
import { firstOffset } from "../model/queries.ts";
import { type Expected, mismatch, noTopic, notServing } from "../model/responses.ts";
import { type Queue, retained } from "../model/state.ts";
import { afterConfirmation, type MonitorContext } from "./context.ts";
import { pulledUpTo, pullFilter, wouldDiscard } from "./filters.ts";
import type { Expectation, MonitoredLink, Pending } from "./link.ts";
import { destinationOf } from "./timers.ts";

const bounded = (text: string | undefined, fallback: number, max: number): number =>
  Math.max(1, Math.min(max, Number(text) || fallback));

export const offsetFields = ({ first, all }: Queue, next: number): Fields => ({
  nextBeginOffset: String(next),
  minOffset: String(first),
  maxOffset: String(all.length),
  suggestWhichBrokerId: "0",
  topicSysFlag: "0",
  groupSysFlag: "0",
});

/** A weaker check, for messages that were deleted during the read: each is one that was stored. */
export function checkGenuine(
  { history }: MonitorContext,
  { body }: Frame,
  asSent: (message: Message) => Message = forRemoting,
): string | undefined {
  const received = readMessages(body);
  // A pull counts the attempts of pop consumers.
  const stored = received.map(({ commitLogOffset, queueOffset, reconsumed }) => {
    const message = history.messages.get(commitLogOffset);
    return message && asSent({ ...message, queueOffset, ...(asSent !== forRemoting && { reconsumed }) });
  });
  return difference("messages", received, stored);
}

export function expectPull(context: MonitorContext, fields: Fields, link: MonitoredLink): Expectation {
  const { topic = "" } = fields;
  const [flags, id, offset] = [
    Number(fields["sysFlag"]),
    Number(fields["queueId"]),
    Number(fields["queueOffset"]),
  ];
  const clients = context.clients();
  const select = () =>
    pullFilter(context, fields, clients.subscriptionFor(link, fields["consumerGroup"] ?? "", topic));
  clients.current();
  const selected = select();
  if ("code" in selected) return selected;
  const asPulled = (message: Message): Message => forPull(message, context.messaging);
  if (!context.state().topics.has(topic)) return noTopic;
  const current = (): Queue => context.state().queue(topic, id);
  const [arrived, end] = [current(), current().all.length];
  if (offset < arrived.first || offset > end)
    return afterConfirmation(context, codes.pullOffsetMoved, () => {
      const queue = current();
      const restarts =
        offset > queue.all.length && context.state().isDeletedAfter(topic, context.state().expired - 1);
      return {
        code: codes.pullOffsetMoved,
        fields: offsetFields(
          queue,
          restarts ? queue.first : Math.min(queue.all.length, Math.max(queue.first, offset)),
        ),
      };
    });
  const waits = offset === end;
  if (waits && (flags & pullFlags.suspends) === 0)
    return { code: codes.pullNotFound, fields: offsetFields(arrived, offset) };
  const countMax = bounded(fields["maxMsgNums"], 32, 1_024);
  const group = fields["consumerGroup"] ?? "";
  const isBroadcast = clients
    .consumers(group)
    .some((one) => one.link === link && one.data?.messageModel === "BROADCASTING");
  /** A pull that starts at an unacknowledged message gets no acknowledged one. */
  const owedNow = () => {
    const popped = isBroadcast ? undefined : context.state().subscription(group, topic);
    const later = (popped?.open ?? [])
      .filter((one) => one.queue === id && one.offset >= offset)
      .sort((a, b) => a.offset - b.offset);
    const open = later[0]?.offset === offset ? later : [];
    const attemptAt = (at: number) => open.find((one) => one.offset === at)?.attempt;
    const next = open.length > 0 ? (popped?.next[id] ?? 0) : 0;
    return {
      attemptAt,
      isAcknowledged: (at: number) => at < next && attemptAt(at) === undefined,
      limit: open[countMax]?.offset,
    };
  };
  /** The broker looks once, at some time before it responds. */
  const owedSince = [owedNow()];
  const noteOwed = (): void => {
    if (context.state().subscription(group, topic) !== undefined) owedSince.push(owedNow());
  };
  const watchers = context.watchers.add(noteOwed);
  const pull = {
    offset,
    countMax,
    bytesMax: bounded(fields["maxMsgBytes"], 262_144, 4 * mebibyte),
  };
  const waitMs = Math.max(0, Math.min(60_000, Number(fields["suspendTimeoutMillis"]) || 15_000));
  const deadline = context.monotonic() + waitMs * millisecond;
  const [generation, stepDowns, failures] = [
    context.state().generation(topic),
    context.stepDowns(),
    context.log.failures,
  ];
  const hasFailed = ({ commitLogOffset }: Message) => context.log.hasFailedSince(failures, commitLogOffset);
  const checkWith = (
    filter: MessageFilter,
    owed: ReturnType<typeof owedNow>,
    response: Frame,
    isLate: boolean,
  ): string | undefined => {
    const queue = current();
    if (context.log.isIndexFailure(failures, response)) return undefined;
    if (waits && context.stepDowns() > stepDowns && response.code === notServing.code) return undefined;
    if (context.state().generation(topic) !== generation || (waits && queue.first > offset))
      return checkGenuine(context, response, asPulled);
    const { minOffset = "", nextBeginOffset, maxOffset = "" } = response.fields;
    const fieldsOf = (next: number): Fields => ({
      ...offsetFields(queue, next),
      ...(isLate && { minOffset, maxOffset }),
    });
    const next = nextBeginOffset === undefined ? offset : Number(nextBeginOffset);
    const hasArrived = queue.all.length > offset;
    if (
      waits &&
      response.code === codes.pullNotFound &&
      context.monotonic() >= deadline &&
      (isLate || !hasArrived)
    )
      return mismatch(response, { code: codes.pullNotFound, fields: fieldsOf(offset) });
    if (!hasArrived) return `code ${codeName(response.code)} came too early`;
    if (wouldDiscard(selected.filter, filter))
      return mismatch(response, { code: codes.pullAgain, fields: fieldsOf(offset) });
    // The index may have the first messages, and lack later ones.
    const least = waits || context.hasIndexGap() ? offset + 1 : end;
    const { skippedMax } = context.history.capacity;
    const messages = pulledUpTo(
      { ...pull, ...owed, filter },
      queue,
      { next, end: least, skippedMax },
      hasFailed,
    )?.map((message) =>
      asPulled({ ...message, reconsumed: owed.attemptAt(message.queueOffset) ?? message.reconsumed }),
    );
    if (messages === undefined) return `the pull stops before ${next}, which is not where it reaches a limit`;
    if (messages.length > 0)
      return mismatch(response, { code: codes.success, fields: fieldsOf(next), messages });
    return mismatch(
      response,
      next > offset ? { code: codes.pullAgain, fields: fieldsOf(next) } : { code: codes.systemError },
    );
  };
  /** A pull that waits uses a subscription that was current at some time after a message arrived. */
  const candidates: ReturnType<typeof select>[] = [];
  const observe = (): void => {
    if (waits && current().all.length > offset) candidates.push(select());
  };
  clients.observers.add(observe);
  return {
    abandoned: () => {
      watchers.delete(noteOwed);
      clients.observers.delete(observe);
    },
    check: (response, isLate) => {
      clients.current();
      observe();
      watchers.delete(noteOwed);
      clients.observers.delete(observe);
      if (candidates.some((candidate) => "code" in candidate && candidate.code === response.code))
        return undefined;
      const filters = candidates.flatMap((candidate) => ("filter" in candidate ? [candidate] : []));
      if (filters.length === 0 && candidates.length > 0 && response.code === codes.success)
        return "no subscription applies any more";
      const problems = (filters.length > 0 ? filters : [selected]).map(({ filter }) =>
        owedSince.some((owed) => checkWith(filter, owed, response, isLate) === undefined)
          ? undefined
          : checkWith(filter, owedNow(), response, isLate),
      );
      return problems.includes(undefined) ? undefined : problems[0];
    },
    mayWait: () => {
      const isEmpty = current().all.length === offset && context.state().generation(topic) === generation;
      return (
        context.log.reads > 0 ||
        (waits && isEmpty && context.monotonic() < deadline && context.stepDowns() === stepDowns)
      );
    },
  };
}

/** A legacy master's delayed message is in its own topic once it has been carried forward. */
export function asViewed({ history }: MonitorContext, id: number, { body }: Frame): Message | undefined {
  const message = history.messages.get(id);
  return message === undefined || readMessages(body)[0]?.topic === message.topic
    ? message
    : destinationOf(message, history.base);
}

export function expectView(context: MonitorContext, commitLogOffset: number): Pending {
  const { log, history } = context;
  const [{ failures }, { expiries }] = [log, context.state()];
  const generation = context.state().generation(history.messages.get(commitLogOffset)?.topic ?? "");
  const { copies, transactions } = context.state();
  const copy = copies.get(commitLogOffset) ?? transactions.all.get(commitLogOffset)?.copy;
  return {
    check: (response, isLate) => {
      const message = asViewed(context, commitLogOffset, response);
      // Retention may delete a copy that has been replaced since.
      const isReplaced =
        copy !== (copies.get(commitLogOffset) ?? transactions.all.get(commitLogOffset)?.copy);
      if (
        response.code !== codes.success &&
        copy !== undefined &&
        copy >= context.logStart() &&
        !isReplaced &&
        !log.hasFailedSince(failures, copy)
      )
        return `the message is not found, but was carried forward to ${copy}`;
      if (
        message === undefined ||
        (response.code !== codes.success && log.hasFailedSince(failures, commitLogOffset))
      )
        return mismatch(response, { code: codes.systemError });
      const queue = context.state().queue(message.topic, message.queue);
      const queueOffset = firstOffset(queue, (one) => one.message.commitLogOffset >= commitLogOffset);
      // The queue may change while the index is read.
      if (
        isLate ||
        context.state().expiries !== expiries ||
        context.state().generation(message.topic) !== generation
      )
        return checkGenuine(context, response);
      return mismatch(response, {
        code: codes.success,
        messages: [forRemoting({ ...message, queueOffset })],
      });
    },
    mayWait: () => log.reads > 0,
  };
}

/** A listing of a queue may end early, at a limit of size. */
export function expectQueueEntries(
  context: MonitorContext,
  { topic = "", queueId, index, count }: Fields,
): Expectation {
  const { log } = context;
  const { failures } = log;
  if (!context.state().topics.has(topic)) return noTopic;
  const { first, all } = context.state().queue(topic, Number(queueId));
  const entries = Number(index) < first ? [] : all.slice(Number(index), Number(index) + Number(count));
  const offsets = entries.map(({ message }) => message.commitLogOffset);
  return {
    check: (response) => {
      if (log.isIndexFailure(failures, response)) return undefined;
      if (response.code !== codes.success) return mismatch(response, { code: codes.success });
      const { queueData } = parse<{ queueData: readonly { physicOffset: number }[] }>(response.body);
      const listed = queueData.map(({ physicOffset }) => physicOffset);
      return difference("entries", listed, offsets.slice(0, Math.max(1, listed.length)));
    },
    mayWait: () => log.reads > 0,
  };
}

/** A search by key returns the newest matches in its time range. */
export function expectSearch(
  context: MonitorContext,
  { topic = "", key = "", maxNum, beginTimestamp, endTimestamp }: Fields,
): Expectation {
  const { log, history } = context;
  const [state, failures] = [context.state(), log.failures];
  if (!state.topics.has(topic)) return noTopic;
  const [{ expiries }, generation] = [state, state.generation(topic)];
  const [from, to] = [Number(beginTimestamp) || 0, Number(endTimestamp) || Number.POSITIVE_INFINITY];
  const queued = state
    .readQueues(topic)
    .flatMap(retained)
    .filter(
      ({ time, message: { properties } }) =>
        time >= from &&
        time <= to &&
        (properties["UNIQ_KEY"] === key || (properties["KEYS"] ?? "").split(" ").includes(key)),
    );
  const matches = queued.map(({ message }) => message).sort((a, b) => b.commitLogOffset - a.commitLogOffset);
  const hasCopies = (): boolean => queued.some(({ copy }) => copy !== undefined);
  return {
    check: (response) => {
      if (log.isReadFailure(failures, response)) return undefined;
      if (context.state() !== state || state.expiries !== expiries || state.generation(topic) !== generation)
        return checkGenuine(context, response);
      const returned = new Set(readMessages(response.body).map(({ commitLogOffset }) => commitLogOffset));
      // A copy counts as new, so a search that reaches a limit may prefer it to a message that was stored later.
      const fitting = Math.min(
        bounded(maxNum, 32, 64),
        countThatFits(matches, history.capacity.responseBytesMax),
      );
      const isChoiceFree = returned.size > 0 && fitting < matches.length && hasCopies();
      const readable = matches
        .filter(({ commitLogOffset }) => !isChoiceFree || returned.has(commitLogOffset))
        .filter(
          ({ commitLogOffset }) =>
            returned.has(commitLogOffset) || !log.hasReadFailedSince(failures, commitLogOffset),
        )
        .slice(0, bounded(maxNum, 32, 64));
      const messages = readable
        .slice(0, countThatFits(readable, history.capacity.responseBytesMax))
        .map(forRemoting);
      const fields = { indexLastUpdateTimestamp: "0", indexLastUpdatePhyoffset: "0" };
      return mismatch(
        response,
        messages.length === 0 ? { code: codes.notFound } : { code: codes.success, fields, messages },
      );
    },
    mayWait: () => log.reads > 0,
  };
}

/** A query that the model answers as of its arrival, and for which the broker may read its index. */
export function expectIndexed(context: MonitorContext, expected: Expected): Pending {
  const { log } = context;
  const [{ failures }, { expiries }] = [log, context.state()];
  return {
    check: (response) => {
      const isExcused = log.hasIndexFailedSince(failures) || context.state().expiries !== expiries;
      return isExcused && response.code <= codes.systemError ? undefined : mismatch(response, expected);
    },
    mayWait: () => log.reads > 0,
  };
}
