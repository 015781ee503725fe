import { codes } from "../model/codes.ts";
import type { Command } from "../model/commands.ts";
import type { Fields } from "../model/frames.ts";
import { type Expected, mismatch, noTopic, outcomeUnknown, success } from "../model/responses.ts";
import { afterConfirmation, afterWrite, type MonitorContext } from "./context.ts";
import type { Expectation } from "./link.ts";
import type { Write } from "./log-tap.ts";
import { replayOf } from "./retries.ts";

export function expectStates(context: MonitorContext, fields: Fields): Expectation {
  const { consumerGroup: group = "", queueId, offsets = "" } = fields;
  const stateAt = (offset: string): string =>
    context.state().stateOfLetter({ group, queue: Number(queueId), offset: Number(offset) });
  return afterConfirmation(context, codes.success, () => ({
    code: codes.success,
    fields: { states: offsets.split(" ").map(stateAt).join(" ") },
  }));
}

/** A dead letter is replayed or discarded by its offset. */
export function expectResolution(context: MonitorContext, fields: Fields): Expectation {
  const { consumerGroup: group = "", topic = "", queueId, offset, resolution } = fields;
  const place = { group, queue: Number(queueId), offset: Number(offset) };
  if (context.state().format < 5) return { code: codes.unknownRequest };
  const stale = (): Expected => ({
    code: codes.staleReceipt,
    fields: { state: context.state().stateOfLetter(place) },
  });
  const { message } = context.state().poppable({ ...place, topic }) ?? {};
  if (message === undefined || context.state().stateOfLetter(place) !== "dead") return stale();
  const letter = { ...place, id: message.commitLogOffset };
  const plan = (): Command | Expected =>
    resolution === "discarded"
      ? { kind: "discard", letter }
      : replayOf(context, fields, message, group, { replays: letter });
  const write: Write = { commands: () => [plan()].filter((one) => "kind" in one) };
  const written = afterWrite(write, ([entry]) => {
    if (entry?.isReported !== true) return outcomeUnknown;
    return entry.outcome === false || entry.outcome === "stale" ? stale() : success;
  });
  const { log } = context;
  const { failures } = log;
  log.deferred.add(write);
  return {
    check: (response, isLate) => {
      if (write.isProposed === true) return isLate ? undefined : written.check(response, isLate);
      log.deferred.delete(write);
      if (log.hasFailedSince(failures, letter.id) || log.isIndexFailure(failures, response)) return undefined;
      const planned = plan();
      if (response.code === codes.success) return "success is reported without an entry";
      return isLate ? undefined : mismatch(response, "kind" in planned ? stale() : planned);
    },
    mayWait: () => (write.isProposed === true ? written.mayWait() : log.reads > 0),
    abandoned: () => {
      write.isAbandoned = true;
    },
  };
}

/** For a request whose effect the checker `queue-repair` observes at the clients. */
export const observedByClients = (context: MonitorContext): Expectation => ({
  check: () => undefined,
  mayWait: () => context.isServing(),
});

export function expectStart(
  context: MonitorContext,
  { consumerGroup = "", topic = "" }: Fields,
): Expectation {
  const state = context.state();
  if (!state.topics.has(topic)) return noTopic;
  if (state.topicsOf(consumerGroup).includes(topic)) return success;
  return state.format < 5 ? { code: codes.unknownRequest } : observedByClients(context);
}
