import type { Logger } from "pino";
import type { MutualAidEvents } from "../../core/ledger/bookie/mutual-aid.ts";

export const returnWaitsText = (reason: string): string =>
  `the disk is empty, and open ledgers count on what was there: ${reason}`;

/** Says in a bookie's log what becomes of disks that were lost, its own or another's, and each reason to wait once. */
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
        logger.warn(`the disk is empty, and the other bookies give copies (ledgers: ${ledgers})`);
    },
    refilled: () => logger.info("this bookie has all of its entries again"),
    lost: (bookie) => logger.warn(`bookie ${bookie} counts as lost: other bookies get copies of what it had`),
    repaired: (entries, lacking) => {
      if (entries > 0) logger.info(`made copies of entries that had been lost: ${entries}`);
      const [first] = lacking;
      if (first !== undefined)
        waits(`ledgers that lack copies: ${lacking.size}; ledger ${first[0]}: ${first[1]}`);
      else if (told !== "") logger.info("no ledger lacks copies any more");
      if (first === undefined) told = "";
    },
  };
}
