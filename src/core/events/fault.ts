import { QuorumlogError } from "../base/errors.ts";
import type { CommitPosition } from "./format.ts";

/** The error codes of events. */
export type EventFaultCode =
  /** The stream is not at the expected version. Nothing was stored. */
  | "conflict"
  /** The stream has a commit with the append's id, but with other events. Nothing was stored. */
  | "id-reused"
  /** The log has reached its limit on streams or events. Nothing was stored. */
  | "limit-reached"
  /** An argument is invalid, or an event has a value that JSON cannot hold. Nothing was stored. */
  | "bad-arguments"
  /** The append may or may not have been stored. It is safe to repeat it with the error's `id`. */
  | "outcome-unknown"
  /** The log lacks a commit or a version, because it was restored or recovered without some entries. */
  | "events-lost";

/** An operational error of events, as opposed to a bug. Errors of the log itself are a `LogError`. */
export class EventFault extends QuorumlogError<EventFaultCode> {
  override readonly name = "EventFault";
  /** For `conflict`: the version that the stream had. */
  readonly actualVersion?: number;
  /** For `outcome-unknown` and `id-reused`: the append's id. */
  readonly id?: string;
  /** For `id-reused`: the position of the commit that has the id. */
  readonly stored?: CommitPosition;

  constructor(
    code: EventFaultCode,
    message: string,
    details: {
      readonly actualVersion?: number;
      readonly id?: string;
      readonly stored?: CommitPosition;
      readonly cause?: unknown;
    } = {},
  ) {
    super(code, message, code === "outcome-unknown" ? "unknown" : "never", details.cause);
    if (details.actualVersion !== undefined) this.actualVersion = details.actualVersion;
    if (details.id !== undefined) this.id = details.id;
    if (details.stored !== undefined) this.stored = details.stored;
  }
}
