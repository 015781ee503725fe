import { millisecond, second } from "../../../../core/base/units.ts";
import { requests } from "../../../../core/broker/protocol/codes.ts";
import { aboutGroup } from "../describe.ts";
import { codes } from "../model/codes.ts";
import { difference } from "../model/difference.ts";
import type { Frame } from "../model/frames.ts";
import { parseProperties } from "../model/messages.ts";
import { mismatch } from "../model/responses.ts";
import type { MonitorContext } from "./context.ts";
import type { Expectation, MonitoredLink, RequestObserver } from "./link.ts";
import { longSendNames, type SendModel } from "./sends.ts";

interface PendingReply {
  readonly request: Frame;
  readonly requester: string;
  isStored(): boolean;
  /** The end of the wait for the requester, once the reply has been pushed. */
  deadline?: number;
  result?: "confirmed" | "failed" | "late";
}

const fieldOf = ({ code, fields }: Frame, short: string): string =>
  fields[code === requests.sendReply ? (longSendNames[short] ?? "") : short] ?? "";

/** The model of request-reply: a reply is stored, pushed to its requester once, and then acknowledged. */
export class ReplyModel {
  private readonly context: MonitorContext;
  private readonly sends: SendModel;
  /** By unique key, until they are pushed. */
  private readonly unpushed = new Map<string, PendingReply>();

  constructor(context: MonitorContext, sends: SendModel) {
    this.context = context;
    this.sends = sends;
  }

  expect(link: MonitoredLink, request: Frame): Expectation {
    const { context } = this;
    const { REPLY_TO_CLIENT: requester, UNIQ_KEY: key = "" } = parseProperties(fieldOf(request, "i"));
    if (requester === undefined) return { code: codes.illegalMessage };
    const isConnected = (): boolean => context.clients().withId(requester).length > 0;
    if (!isConnected()) return { code: codes.systemError };
    const code = request.code === requests.sendReply ? requests.sendMessage : requests.sendMessageV2;
    const send = this.sends.expect(link, { ...request, code });
    if (!("check" in send)) return send;
    const reply: PendingReply = { request, requester, isStored: () => !send.mayWait() };
    this.unpushed.set(key, reply);
    // A broker that stops fails its calls to clients.
    const stepDowns = context.stepDowns();
    const isWaiting = (): boolean =>
      reply.result === undefined && context.monotonic() < (reply.deadline ?? 0);
    return {
      check: (response, isLate) => {
        this.unpushed.delete(key);
        if (mismatch(response, { code: codes.systemError }) !== undefined) {
          const isConfirmed = reply.result === "confirmed" || reply.result === "late";
          if (response.code === codes.success && !isConfirmed)
            return "the requester has not confirmed the reply";
          return send.check(response, isLate);
        }
        if (context.stepDowns() > stepDowns) return undefined;
        if (reply.result === "confirmed" || isWaiting()) return "the reply fails, but its push did not";
        return reply.deadline === undefined && isConnected() && !isLate
          ? "the reply is not pushed"
          : undefined;
      },
      mayWait: () => send.mayWait() || isWaiting(),
    };
  }

  readonly pushed: RequestObserver = (link, { fields, body }) => {
    const { context } = this;
    const properties = parseProperties(fields["properties"] ?? "");
    const key = properties["UNIQ_KEY"] ?? "";
    const reply = this.unpushed.get(key);
    this.unpushed.delete(key);
    if (reply?.isStored() !== true || !context.clients().withId(reply.requester).includes(link))
      return void context.fail("broker-response", [aboutGroup], `the reply ${key} is not due to this client`);
    const { request } = reply;
    const problem = difference(
      "the pushed reply",
      { topic: fields["topic"], flag: fields["flag"], properties, body },
      {
        topic: fieldOf(request, "b"),
        flag: fieldOf(request, "h"),
        properties: { ...parseProperties(fieldOf(request, "i")), PUSH_REPLY_TIME: String(context.nowMs()) },
        body: request.body,
      },
    );
    if (problem !== undefined) context.fail("broker-response", [aboutGroup], problem);
    const deadline = context.monotonic() + 10 * second;
    reply.deadline = deadline;
    return (response) => {
      const isInTime = context.monotonic() < deadline - millisecond;
      reply.result = response?.code !== codes.success ? "failed" : isInTime ? "confirmed" : "late";
    };
  };
}
