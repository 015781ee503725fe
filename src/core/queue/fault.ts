import { QuorumlogError, type Retry } from "../base/errors.ts";
import { responseCodes } from "../broker/protocol/codes.ts";
import type { RemotingCommand } from "../broker/protocol/remoting.ts";

/** The error codes of a queue. */
export type QueueFaultCode =
  /** The topic does not exist. Create it first. */
  | "no-such-topic"
  /** The group has no dead letter with the id. */
  | "no-such-job"
  /** An argument is invalid, or a job exceeds a limit. */
  | "bad-arguments"
  /** The client's certificate or account, or the topic's permission, does not allow the call. */
  | "not-authorised"
  /** The brokers are too old for the call, their upgrade is not finalized, or they are Apache RocketMQ's. */
  | "unsupported"
  /** The job could not have been stored in time, or too many sends are waiting. It was not stored. */
  | "pending-full"
  /** No broker is serving. The call had no effect. */
  | "unavailable"
  /** A request was sent, and its response did not arrive in time. The call may or may not have taken effect. */
  | "outcome-unknown"
  /** The call's `timeoutMs` has passed, and it had no effect. Or a handler has exceeded its worker's `timeoutMs`. */
  | "timeout"
  /** The call's signal was aborted. It had no effect. */
  | "cancelled"
  /** Retention has deleted the dead letters that a listing would read next. */
  | "trimmed"
  /** The reason of a job's signal: another worker may receive the job. */
  | "lease-lost"
  /** The client was closed. */
  | "closed";

const retries: { readonly [code in QueueFaultCode]: Retry } = {
  "no-such-topic": "never",
  "no-such-job": "never",
  "bad-arguments": "never",
  "not-authorised": "never",
  unsupported: "never",
  "pending-full": "later",
  unavailable: "later",
  "outcome-unknown": "unknown",
  timeout: "later",
  cancelled: "never",
  trimmed: "never",
  "lease-lost": "never",
  closed: "never",
};

/** An operational error of a queue, as opposed to a bug. Callers branch on the code. */
export class QueueFault extends QuorumlogError<QueueFaultCode> {
  override readonly name = "QueueFault";

  constructor(code: QueueFaultCode, message: string, cause?: unknown) {
    super(code, message, retries[code], cause);
  }
}

export const closedFault = (): QueueFault => new QueueFault("closed", "the client was closed");

export const noTopicText = (topic: string): string =>
  `topic ${topic} does not exist; create it with create() or \`quorumlog topic create\``;

export const remarkOf = ({ code, remark }: RemotingCommand): string =>
  remark ?? `the broker returned code ${code}`;

const refusals: ReadonlyMap<number, QueueFaultCode> = new Map([
  [responseCodes.illegalMessage, "bad-arguments"],
  [responseCodes.forbidden, "not-authorised"],
  [responseCodes.noGroup, "not-authorised"],
  [responseCodes.unknownRequest, "unsupported"],
]);

/** @returns undefined unless the response is a refusal that a retry would get too. */
export function refusalOf(response: RemotingCommand): QueueFault | undefined {
  const code = refusals.get(response.code);
  return code && new QueueFault(code, remarkOf(response));
}
