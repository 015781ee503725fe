import { QuorumlogError } from "../base/errors.ts";

/** The error codes of events. */
export type EventFaultCode =
  /** The stream is not at the expected version. Nothing was stored. */
  | "conflict"
  /** The log has reached its limit on streams or events. Nothing was stored. */
  | "limit-reached"
  | "bad-arguments"
  /** The append may or may not have been stored. It is safe to repeat it with the error's `id`. */
  | "outcome-unknown"
  /** The log lacks a commit, because it was restored or recovered without some entries. */
  | "events-lost";

/** An operational error of events, as opposed to a bug. Errors of the log itself are a `LogError`. */
export class EventFault extends QuorumlogError<EventFaultCode> {
  override readonly name = "EventFault";
  /** For `conflict`: the version that the stream had. */
  readonly actualVersion?: number;
  /** For `outcome-unknown`: the append's id. */
  readonly id?: string;

  constructor(
    code: EventFaultCode,
    message: string,
    details: { readonly actualVersion?: number; readonly id?: string; readonly cause?: unknown } = {},
  ) {
    super(code, message, code === "outcome-unknown" ? "unknown" : "never", details.cause);
    if (details.actualVersion !== undefined) this.actualVersion = details.actualVersion;
    if (details.id !== undefined) this.id = details.id;
  }
}
