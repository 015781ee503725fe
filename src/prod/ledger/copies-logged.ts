import type { Logger } from "pino";
import type { MutualAidEvents } from "../../core/ledger/bookie/mutual-aid.ts";

export const returnWaitsText = (reason: string): string =>
  `the disk is empty, and open ledgers depend on its lost data: ${reason}`;

/**
 * Logs the progress of recovery from a lost disk, this bookie's or another's. Each reason for waiting is
 * logged once.
 */
export function copiesLogged(logger: Pick<Logger, "info" | "warn">): Required<MutualAidEvents> {
  let told = "";
  const waits = (text: string): void => {
    if (text !== told) logger.warn(text);
    told = text;
  };
  return {
    returnWaits: (reason) => waits(returnWaitsText(reason)),
    returned: (ledgers) => {
      if (ledgers > 0)
        logger.warn(`the disk is empty; restoring its entries from other bookies (ledgers: ${ledgers})`);
    },
    refilled: () => logger.info("this bookie has all of its entries again"),
    lost: (bookie) =>
      logger.warn(`bookie ${bookie} is considered lost: re-replicating its entries to other bookies`),
    repaired: (entries, lacking) => {
      if (entries > 0) logger.info(`re-replicated lost entries: ${entries}`);
      const [first] = lacking;
      if (first !== undefined)
        waits(`under-replicated ledgers: ${lacking.size}; ledger ${first[0]}: ${first[1]}`);
      else if (told !== "") logger.info("no ledger is under-replicated any more");
      if (first === undefined) told = "";
    },
  };
}
