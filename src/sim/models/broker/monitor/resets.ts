import { aboutSubscription } from "../../../../core/broker/objects.ts";
import { requests } from "../../../../core/broker/protocol/codes.ts";
import type { ConsumerOffset } from "../../../../core/broker/state/entries.ts";
import { groupName as brokerName } from "../describe.ts";
import { codes } from "../model/codes.ts";
import { type Fields, type Frame, oneWayFlag } from "../model/frames.ts";
import { offsetByTime } from "../model/queries.ts";
import { forbidden, mismatch, noTopic } from "../model/responses.ts";
import type { Queue, StateModel } from "../model/state.ts";
import { afterWrite, type MonitorContext } from "./context.ts";
import { groupsOf } from "./groups.ts";
import type { Expectation, MonitoredLink, RequestObserver } from "./link.ts";
import type { Write } from "./log-tap.ts";

/** The first offset that a group has not acknowledged; undefined if it has never read the queue. */
function positionOf(state: StateModel, group: string, { topic, id, first }: Queue): number | undefined {
  const [popped, committed] = [state.subscription(group, topic), state.committed(group, topic, id)];
  if (popped === undefined) return committed;
  const open = popped.open.filter(({ queue }) => queue === id).map(({ offset }) => offset);
  return Math.min(popped.next[id] ?? committed ?? first, ...open);
}

const tableOf = (offsets: readonly ConsumerOffset[]): object => ({
  offsetTable: Object.fromEntries(
    offsets.map(({ topic, queue, offset }) => [
      JSON.stringify({ brokerName, queueId: queue, topic }),
      offset,
    ]),
  ),
});

/** The model of `resetOffset` and `cloneOffsets`. */
export class ResetModel {
  private readonly context: MonitorContext;
  /** The broadcasting consumers that must be notified of the reset that has just been stored. */
  private unnotified: {
    readonly link: MonitoredLink;
    readonly fields: Fields;
    readonly offsets: readonly ConsumerOffset[];
    /** After a pause, the broker may notify such a consumer before its timer has removed it. */
    readonly hasExpired: boolean;
  }[] = [];

  constructor(context: MonitorContext) {
    this.context = context;
  }

  private admits(offsets: readonly ConsumerOffset[]): boolean {
    const state = this.context.state();
    const isStored = ({ group, topic, queue }: ConsumerOffset) =>
      state.committed(group, topic, queue) !== undefined;
    return state.offsets.size < this.context.history.capacity.positionsMax || offsets.every(isStored);
  }

  reset({
    group = "",
    topic = "",
    timestamp = "",
    queueId = "-1",
    offset = "-1",
    isForce,
  }: Fields): Expectation {
    const { context } = this;
    const { log } = context;
    const state = context.state();
    if (!state.topics.has(topic)) return noTopic;
    if (!groupsOf(context).has(group) && !state.topicsOf(group).includes(topic))
      return { code: codes.noGroup };
    const isWhole = Number(queueId) < 0;
    const queues = state.readQueues(topic).filter(({ id }) => isWhole || id === Number(queueId));
    const isGiven = !isWhole && offset !== "-1";
    const isOutside = ({ first, all }: Queue) => Number(offset) < first || Number(offset) > all.length;
    if (queues.length === 0 || (isGiven && queues.some(isOutside))) return { code: codes.systemError };
    const targets = queues.map((queue) => {
      const byTime =
        Number(timestamp) < 0 ? queue.all.length : offsetByTime(queue, Number(timestamp), context.nowMs());
      const [wanted, now] = [
        isGiven ? Number(offset) : byTime,
        positionOf(state, group, queue) ?? queue.first,
      ];
      const stays = isWhole && isForce === "false" && wanted > now;
      return { stays, position: { group, topic, queue: queue.id, offset: stays ? now : wanted } };
    });
    const offsets = targets.flatMap(({ stays, position }) => (stays ? [] : [position]));
    const [{ failures }, { expiries }] = [log, state];
    let listeners: readonly MonitoredLink[] = [];
    const write: Write = {
      commands: () => {
        const members = context.clients().consumers(group);
        listeners = members
          .filter(({ data }) => data?.messageModel === "BROADCASTING")
          .map(({ link }) => link);
        return [{ kind: "reset", reset: { offsets, redirects: listeners.length === 0 } }];
      },
      settled: (result) => {
        const fields = { group, topic, timestamp, isForce: "true" };
        for (const link of listeners) {
          const hasExpired = !context.clients().isRegistered(link);
          if ("stored" in result) this.unnotified.push({ link, fields, offsets, hasExpired });
        }
      },
    };
    log.deferred.add(write);
    const written = afterWrite(write, () => ({
      code: codes.success,
      json: tableOf(targets.map(({ position }) => position)),
    }));
    return {
      check: (response, isLate) => {
        if (write.isProposed === true) return written.check(response, isLate);
        log.deferred.delete(write);
        if (log.isIndexFailure(failures, response)) return undefined;
        if (response.code === codes.systemError && context.state().expiries !== expiries) return undefined;
        return this.admits(offsets) && !isLate ? "the offsets were not reset" : mismatch(response, forbidden);
      },
      mayWait: () => (write.isProposed === true ? written.mayWait() : log.reads > 0),
      abandoned: () => {
        write.isAbandoned = true;
      },
    };
  }

  clone({ srcGroup = "", destGroup: group = "", topic: only, offline }: Fields): Expectation {
    const { context } = this;
    const [state, subscribed] = [context.state(), context.clients().subscriptions(srcGroup)];
    const offsets = [...state.topicsOf(srcGroup)]
      .sort()
      .filter((topic) => topic === (only ?? topic))
      .filter((topic) => offline === "true" || subscribed.size === 0 || subscribed.has(topic))
      .flatMap((topic) => state.readQueues(topic))
      .flatMap((queue) => {
        const offset = positionOf(state, srcGroup, queue);
        return offset === undefined ? [] : [{ group, topic: queue.topic, queue: queue.id, offset }];
      });
    if (offsets.length === 0) return { code: codes.systemError };
    if (!this.admits(offsets)) return forbidden;
    const write: Write = { commands: () => [{ kind: "reset", reset: { offsets, redirects: true } }] };
    context.log.immediate.push(write);
    return afterWrite(write);
  }

  readonly observe: RequestObserver = (link, sent) => {
    const required = this.unnotified.findIndex((one) => one.link === link && !one.hasExpired);
    const at = required >= 0 ? required : this.unnotified.findIndex((one) => one.link === link);
    const [due] = at < 0 ? [] : this.unnotified.splice(at, 1);
    const list = due?.offsets.map(({ topic, queue, offset }) => ({
      brokerName,
      queueId: queue,
      topic,
      offset,
    }));
    const json = link.sender.language === "CPP" ? { offsetTable: list } : tableOf(due?.offsets ?? []);
    const problem =
      due === undefined || sent.flag !== oneWayFlag
        ? "there is no reason for it"
        : mismatch(sent, { code: requests.resetClientOffset, fields: due.fields, json });
    if (problem !== undefined) this.fail(sent, `in the notification of a reset, ${problem}`);
    return undefined;
  };

  tick(): void {
    for (const one of this.unnotified.splice(0))
      if (!one.hasExpired) this.fail(one, "a broadcasting consumer is not notified of a reset");
  }

  private fail({ fields: { group = "", topic = "" } }: Pick<Frame, "fields">, problem: string): void {
    this.context.fail("broker-response", [aboutSubscription(group, topic)], problem);
  }
}
