import { type Micros, second } from "../../../../core/base/units.ts";
import { observe } from "../../../engine/hook.ts";
import type { SimLedgerClient } from "../workload/ledger-client.ts";
import { CallTracker } from "./call-tracker.ts";

/** The client's poll interval, and a margin. */
const listsWithin: Micros = 2.5 * second;

/** `ledger-progress`: while a writer lacks a bookie, its client keeps listing the registered ones. */
export function watchBookieDiscovery(client: SimLedgerClient): void {
  const { metadata, ledgers } = client;
  const { clock } = client.ports;
  const listings = new CallTracker(clock);
  observe(metadata, "children", (call, _path, done) => listings.track(call, done));
  observe(ledgers.bookies.replacements, "whenAvailable", (call, _inUse, wake) => {
    const checkFrom = (since: Micros) =>
      clock.at(since + listsWithin, () => {
        if (client.isRunning && !listings.isActiveSince(since + 1))
          client.fail(
            "ledger-progress",
            undefined,
            `a writer waits for a replacement bookie: expected a listing of the bookies within ${listsWithin / second} s, but there was none`,
          );
        timer = checkFrom(clock.monotonic());
      });
    let timer = checkFrom(clock.monotonic());
    call.before(wake, () => timer.cancel());
    call.ended((_, waiter) => observe(waiter, "cancel", () => timer.cancel()));
  });
}
