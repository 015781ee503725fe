import type { Logger } from "pino";
import type { Refusal } from "../../../core/metadata/refusal.ts";
import { LogRateLimiter } from "../../runtime/logging/logging.ts";
import { LabelledCounts } from "../../runtime/metrics/counters.ts";

/** Clients retry at once, so one kind of refusal of one address is logged at most this often. */
const sameRefusalMs = 1_000;

/** Logs and counts a metadata server's refusals. */
export class RefusalLog {
  readonly counts: LabelledCounts = new LabelledCounts();
  private readonly logger: Logger;
  private readonly rateLimiter = new LogRateLimiter();

  constructor(logger: Logger) {
    this.logger = logger;
  }

  refused({ kind, host, message }: Refusal): void {
    this.counts.add(kind);
    // A session expires only once, and operators search the log for its id.
    const isExpiry = kind === "session-expired";
    const skipped = isExpiry ? 0 : this.rateLimiter.admit(`${kind} ${host}`, sameRefusalMs);
    if (skipped === undefined) return;
    const fields = { refusal: kind, ...(host !== "" && { host }), ...(skipped > 0 && { skipped }) };
    this.logger[isExpiry ? "info" : "warn"](fields, message);
  }

  unauthenticated(host: string, why: string): void {
    this.refused({ kind: "authentication", host, message: `disconnected a client: ${why}` });
  }

  /** The port has closed a connection before the server saw it. */
  rejected(host: string, why: string): void {
    this.refused({ kind: "port", host, message: `refused a connection: ${why}` });
  }
}
