import { second } from "../../../../core/base/units.ts";
import { aboutConsumerGroup } from "../../../../core/broker/objects.ts";
import { requests } from "../../../../core/broker/protocol/codes.ts";
import { codeName, groupName, requestName } from "../describe.ts";
import { codes } from "../model/codes.ts";
import { difference } from "../model/difference.ts";
import type { Frame } from "../model/frames.ts";
import { forRemoting, readMessages } from "../model/messages.ts";
import { mismatch } from "../model/responses.ts";
import type { MonitorContext } from "./context.ts";
import type { MonitoredLink, Pending, RequestObserver } from "./link.ts";
import { asViewed } from "./reads.ts";

/** An administrator's request that the broker must pass on to a consumer. */
interface Call {
  readonly request: Frame;
  sentAt?: number;
  result?: Frame | "disconnected";
}

const callTimeout = 10 * second;
const commitLogOffsetOf = ({ fields: { msgId = "" } }: Frame): number => Number(`0x${msgId.slice(-16)}`);

/** The model of `getConsumerRunningInfo` and `consumeDirectly`. Each of the latter has a unique `msgId`. */
export class ClientCallModel {
  private readonly context: MonitorContext;
  private readonly unsent = new Map<string | undefined, Call>();

  constructor(context: MonitorContext) {
    this.context = context;
  }

  private target({ fields: { consumerGroup = "", clientId } }: Frame): MonitoredLink | undefined {
    const members = this.context.clients().consumers(consumerGroup);
    return members.findLast(({ clientID }) => clientID === clientId)?.link;
  }

  expect(request: Frame): Pending {
    const { context } = this;
    const { log, history } = context;
    const [call, failures]: [Call, number] = [{ request }, log.failures];
    const [isRead, offset] = [request.code === requests.consumeDirectly, commitLogOffsetOf(request)];
    this.unsent.set(request.fields["msgId"], call);
    const isOverdue = () => call.sentAt !== undefined && context.monotonic() >= call.sentAt + callTimeout;
    return {
      check: (response, isLate) => {
        const { sentAt, result } = call;
        if (response.code === codes.consumerTimeout && isOverdue()) return undefined;
        if (result === "disconnected") return mismatch(response, { code: codes.systemError });
        if (result !== undefined)
          return (
            difference("code", response.code, result.code) ?? difference("body", response.body, result.body)
          );
        if (sentAt !== undefined)
          return context.isStopped()
            ? undefined
            : `code ${codeName(response.code)} was sent before the consumer responded`;
        const isMissing = isRead && (!history.messages.has(offset) || log.hasFailedSince(failures, offset));
        return isMissing || isLate || this.target(request) === undefined
          ? mismatch(response, { code: codes.systemError })
          : "the consumer was not asked";
      },
      mayWait: () => (call.sentAt === undefined ? log.reads > 0 : call.result === undefined && !isOverdue()),
    };
  }

  readonly observe: RequestObserver = (link, sent) => {
    const call = this.unsent.get(sent.fields["msgId"]);
    this.unsent.delete(sent.fields["msgId"]);
    const problem = call === undefined ? "no request calls for it" : this.problemOf(call.request, link, sent);
    if (call === undefined || problem !== undefined) {
      const about = [aboutConsumerGroup(sent.fields["consumerGroup"] ?? "")];
      this.context.fail("broker-response", about, `in ${requestName(sent.code)} to a consumer, ${problem}`);
      return undefined;
    }
    call.sentAt = this.context.monotonic();
    return (response) => {
      call.result = response ?? "disconnected";
    };
  };

  private problemOf(request: Frame, link: MonitoredLink, sent: Frame): string | undefined {
    const { consumerGroup, clientId, msgId, jstackEnable = "false" } = request.fields;
    if (link !== this.target(request)) return "another client is asked";
    const more = msgId === undefined ? { jstackEnable } : { msgId, brokerName: groupName };
    const received = readMessages(sent.body);
    const stored = msgId === undefined ? undefined : asViewed(this.context, commitLogOffsetOf(request), sent);
    const queueOffset = received[0]?.queueOffset ?? 0;
    return difference(
      "request",
      { code: sent.code, flag: sent.flag, fields: sent.fields, messages: received },
      {
        code: request.code,
        flag: 0,
        fields: { consumerGroup, clientId, ...more },
        messages: stored === undefined ? [] : [forRemoting({ ...stored, queueOffset })],
      },
    );
  }
}
