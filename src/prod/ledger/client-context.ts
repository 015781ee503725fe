import type { LedgerClientLimits } from "../../core/ledger/client/limits.ts";
import { denialOf } from "../../core/ledger/denial.ts";
import { LedgerFault } from "../../core/ledger/fault.ts";
import type { Turns } from "../base/turn.ts";
import type { OptionRules } from "../client/call-options.ts";
import type { CallLimits, Calls } from "../client/calls.ts";
import type { CallOptions } from "../client/client-options.ts";

/** What a ledger handle needs from its client. */
export interface ClientContext {
  readonly turns: Turns;
  readonly calls: Calls;
  readonly limits: LedgerClientLimits;
  readonly isClosed: () => boolean;
  /** Checks a call's options. @throws LedgerFault bad-arguments. */
  readonly callLimits: (options: CallOptions | undefined, rules: OptionRules) => CallLimits;
}

/**
 * The error that a caller sees. Servers look unavailable to a client that they deny access, or that is being
 * closed, but no retry can succeed.
 */
export function faultFor(context: Pick<ClientContext, "isClosed">, error: Error): Error {
  const denial = denialOf(error);
  if (denial !== undefined) return denial;
  const isRetriable = error instanceof LedgerFault && error.retry === "later";
  return isRetriable && context.isClosed()
    ? new LedgerFault("client-closed", "the client was closed", error)
    : error;
}
