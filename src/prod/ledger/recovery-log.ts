import type { Logger } from "pino";
import type { AutoRecoveryEvents } from "../../core/ledger/bookie/auto-recovery.ts";

export const rejoinWaitingText = (reason: string): string =>
  `the disk is empty, and open ledgers may depend on data that it has lost: ${reason}`;

/**
 * Logs the progress of recovery from a lost disk, this bookie's or another's. Each reason for waiting is
 * logged once.
 */
export function logAutoRecovery(logger: Pick<Logger, "info" | "warn">): Required<AutoRecoveryEvents> {
  let lastWarning = "";
  const warnOnce = (text: string): void => {
    if (text !== lastWarning) logger.warn(text);
    lastWarning = text;
  };
  return {
    rejoinBlocked: (reason) => warnOnce(rejoinWaitingText(reason)),
    rejoined: (ledgers) => {
      if (ledgers > 0)
        logger.warn(`the disk is empty; restoring its entries from other bookies (ledgers: ${ledgers})`);
    },
    refilled: () => logger.info("this bookie has all of its entries again"),
    lost: (bookie) =>
      logger.warn(`bookie ${bookie} is considered lost: re-replicating its entries to other bookies`),
    repaired: (entries, underReplicated) => {
      if (entries > 0) logger.info(`re-replicated lost entries: ${entries}`);
      const [first] = underReplicated;
      if (first !== undefined)
        warnOnce(`under-replicated ledgers: ${underReplicated.size}; ledger ${first[0]}: ${first[1]}`);
      else if (lastWarning !== "") logger.info("no ledger is under-replicated any more");
      if (first === undefined) lastWarning = "";
    },
  };
}
