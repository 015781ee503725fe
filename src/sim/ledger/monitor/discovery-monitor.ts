import { type Micros, second } from "../../../core/base/units.ts";
import type { SimLedgerClient } from "../workload/ledger-client.ts";

/** The client's poll interval, and a margin. */
const listsWithin: Micros = 2.5 * second;

/** `ledger-progress`: while a writer lacks a bookie, its client keeps listing the registered ones. */
export function watchBookieDiscovery(client: SimLedgerClient): void {
  const { metadata, ledgers } = client;
  const { clock } = client.ports;
  let listingsInFlight = 0;
  let listedAt: Micros = 0;
  const children = metadata.children.bind(metadata);
  metadata.children = (path, done, watch) => {
    listingsInFlight += 1;
    const listed: typeof done = (error, names) => {
      listingsInFlight -= 1;
      listedAt = clock.monotonic();
      done(error, names);
    };
    children(path, listed, watch);
  };
  const { replacements } = ledgers.bookies;
  const whenAvailable = replacements.whenAvailable.bind(replacements);
  replacements.whenAvailable = (inUse, wake) => {
    const checkFrom = (since: Micros) =>
      clock.at(since + listsWithin, () => {
        if (client.isRunning && listingsInFlight === 0 && listedAt <= since)
          client.fail(
            "ledger-progress",
            undefined,
            `a writer waits for a replacement bookie: expected a listing of the bookies within ${listsWithin / second} s, but there was none`,
          );
        timer = checkFrom(clock.monotonic());
      });
    let timer = checkFrom(clock.monotonic());
    const waiter = whenAvailable(inUse, () => {
      timer.cancel();
      wake();
    });
    return {
      cancel: () => {
        timer.cancel();
        waiter.cancel();
      },
    };
  };
}
