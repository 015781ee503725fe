import { requests } from "../../../../core/broker/protocol/codes.ts";
import { allows, mayRead, rightsByAccount } from "../model/access.ts";
import { codes, decisions } from "../model/codes.ts";
import type { Frame } from "../model/frames.ts";
import { forPull, readMessages } from "../model/messages.ts";
import { forbidden, mismatch } from "../model/responses.ts";
import type { MonitorContext } from "./context.ts";
import type { Expectation } from "./link.ts";
import { checkGenuine, expectView } from "./reads.ts";
import { transactionIn } from "./transactions.ts";

/**
 * The refusal of a request that is forged or lacks a permission. The model expects no entry for it, so the
 * monitor also reports anything that it stores.
 * @param isServed whether this broker executes the request itself.
 * @returns undefined if the request must be served as usual.
 */
export function expectDenial(
  context: MonitorContext,
  request: Frame,
  isServed: boolean,
): Expectation | undefined {
  const { code, fields } = request;
  if (fields["forged"] !== undefined) return forbidden;
  const rights = rightsByAccount.get(fields["AccessKey"] ?? "");
  if (rights === undefined) return undefined;
  if (allows(rights, request) !== true) return forbidden;
  if (code === requests.endTransaction && isServed && fields["commitOrRollback"] !== decisions.unknown) {
    const topic = transactionIn(context, fields)?.topic;
    return topic === undefined || rights.publishes(topic) ? undefined : forbidden;
  }
  const isByOffset =
    code === requests.viewMessageById ||
    (code === requests.sendMessageBack && fields["extraInfo"] === undefined);
  const offset = Number(fields["offset"]);
  const message = isByOffset && isServed ? context.history.messages.get(offset) : undefined;
  if (message === undefined || mayRead(rights, message)) return undefined;
  // The broker learns the topic from a read, which may fail.
  const read = expectView(context, offset);
  return {
    ...read,
    check: (response, isLate) =>
      response.code === codes.systemError ? read.check(response, isLate) : mismatch(response, forbidden),
  };
}

const topicReads: readonly number[] = [requests.pullMessage, requests.litePullMessage, requests.queryMessage];

/** In a topic with messages that an account may not read, a pull stops at the first, and a search omits them. */
export function withinOrigins(
  context: MonitorContext,
  { code, fields }: Frame,
  expected: Expectation,
): Expectation {
  const { AccessKey = "", topic = "" } = fields;
  const rights = rightsByAccount.get(AccessKey);
  if (rights === undefined || !topicReads.includes(code) || !("check" in expected)) return expected;
  return {
    ...expected,
    check: (response, isLate) => {
      const leaked = readMessages(response.body).find((message) => !mayRead(rights, message));
      if (leaked !== undefined)
        return `${AccessKey} may not read the topic that message ${leaked.commitLogOffset} came from`;
      const problem = expected.check(response, isLate);
      if (problem === undefined) return undefined;
      const hidden = [...context.state().queues.values()]
        .flatMap((queue) => (queue.topic === topic ? queue.all : []))
        .filter(({ message }) => !mayRead(rights, message));
      if (code === requests.queryMessage)
        return hidden.length > 0 ? checkGenuine(context, response) : problem;
      const stop = Number(
        response.code === forbidden.code ? fields["queueOffset"] : response.fields["nextBeginOffset"],
      );
      if (!hidden.some(({ message }) => message.queueOffset === stop)) return problem;
      return checkGenuine(context, response, (message) => forPull(message, context.messaging));
    },
  };
}
