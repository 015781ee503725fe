import type { Logger } from "pino";
import type { AutoRecoveryEvents } from "../../../core/ledger/bookie/auto-recovery.ts";

type Log = Pick<Logger, "info" | "warn">;

/** Logs the progress of repair, of this bookie's entries and of those of others. */
export function logAutoRecovery(logger: Log): Required<AutoRecoveryEvents> {
  const cluster = logProblems(logger, "under-replicated ledgers");
  const own = logProblems(logger, "ledgers that this bookie has yet to get back");
  const corrupt = logProblems(logger, "ledgers with corrupt entries that are not repaired yet");
  return {
    rejoined: (ledgers) => {
      if (ledgers > 0)
        logger.warn(
          `the disk is new or was salvaged; restoring its entries from other bookies (ledgers: ${ledgers})`,
        );
    },
    refilling: (lacking) => {
      own(lacking);
      if (lacking.size === 0) logger.info("this bookie has all of its entries again");
    },
    corruptionRepaired: (entries, remaining) => {
      if (entries > 0) logger.info(`replaced corrupt entries with copies from other bookies: ${entries}`);
      corrupt(remaining);
    },
    lost: (bookie) =>
      logger.warn(`bookie ${bookie} is considered lost: re-replicating its entries to other bookies`),
    repaired: (entries, underReplicated) => {
      if (entries > 0) logger.info(`re-replicated lost entries: ${entries}`);
      if (cluster(underReplicated)) logger.info("no ledger is under-replicated any more");
    },
  };
}

/** @returns a function that logs each state once, and returns whether the last problem has just been solved. */
function logProblems(logger: Log, title: string): (problems: ReadonlyMap<bigint, string>) => boolean {
  let last = "";
  return (problems) => {
    const [first] = problems;
    const text = first === undefined ? "" : `${title}: ${problems.size}; ledger ${first[0]}: ${first[1]}`;
    const isChanged = text !== last;
    last = text;
    if (isChanged && text !== "") logger.warn(text);
    return isChanged && text === "";
  };
}
