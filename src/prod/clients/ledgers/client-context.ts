import type { LedgerReader } from "../../../core/ledger/client/ledger-reader.ts";
import type { LedgerClientLimits } from "../../../core/ledger/client/limits.ts";
import { denialOf } from "../../../core/ledger/denial.ts";
import { LedgerFault } from "../../../core/ledger/fault.ts";
import type { Turns } from "../../platform/process/turn.ts";
import type { CallLimits, Calls } from "../common/calls.ts";
import type { CallOptions } from "../common/client-options.ts";

/** What a ledger handle needs from its client. */
export interface ClientContext {
  readonly turns: Turns;
  readonly calls: Calls;
  readonly limits: LedgerClientLimits;
  readonly isClosed: () => boolean;
  /** See `ZookeeperMetadata.awaited`. */
  readonly awaitedMetadata: () => string | undefined;
  /** Checks a call's options. @throws LedgerFault bad-arguments. */
  readonly callLimits: (options: CallOptions | undefined, names?: readonly string[]) => CallLimits;
}

/** What a call of a handle that times out was waiting for. */
export function awaitedBookies(
  context: ClientContext,
  { ledgerId, metadata }: Pick<LedgerReader, "ledgerId" | "metadata">,
): string {
  const bookies = `the bookies of ledger ${ledgerId} (${metadata.fragments.at(-1)?.bookies.join(", ")})`;
  const servers = context.awaitedMetadata();
  return servers === undefined ? bookies : `${bookies}, or for ${servers}`;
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
