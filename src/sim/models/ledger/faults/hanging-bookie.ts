import { type Micros, millisecond, second } from "../../../../core/base/units.ts";
import type { Clock } from "../../../../core/io/clock.ts";
import type { Bookie } from "../../../../core/ledger/bookie/bookie.ts";
import { inject } from "../../../engine/hook.ts";
import type { ServiceFault } from "../../../engine/service-fault.ts";
import { scratchIdMin } from "../workload/bookie-probe.ts";

/** Longer than the clients' read timeout. */
const hangMin: Micros = 5_500 * millisecond;
const pollInterval: Micros = 500 * millisecond;
/** Fences are frequent, and the bookie should serve most of the time. */
const betweenHangsMin: Micros = 15 * second;

/**
 * Makes a bookie hang for a while just after it confirms a fence. The recovering client then learns nothing
 * about this bookie's entries, and must not mistake that for the end of the ledger.
 * @returns whether it hangs now.
 */
export function hangAfterFence(bookie: Bookie, clock: Clock, fault: ServiceFault, id: string): () => boolean {
  const held: (() => void)[] = [];
  let until: Micros = 0;
  let notBefore: Micros = 0;
  const poll = (): void => {
    if (clock.monotonic() < until && fault.isActive)
      return void clock.at(clock.monotonic() + pollInterval, poll);
    until = 0;
    for (const run of held.splice(0)) run();
  };
  inject(bookie, "handle", fault.kind, (handle, request, respond, reads) => {
    if (until > 0) return void held.push(() => handle(request, respond, reads));
    const isFence = request.type === "read" && request.flag === "FENCE_LEDGER" && request.entryId < 0;
    if (!isFence || request.ledgerId >= scratchIdMin) return handle(request, respond, reads);
    handle(
      request,
      (response) => {
        respond(response);
        const taken = until === 0 && clock.monotonic() >= notBefore && fault.occurs();
        if (!taken) return;
        fault.struck(id);
        until = clock.monotonic() + hangMin + taken.draw("lasts", hangMin);
        notBefore = until + betweenHangsMin;
        poll();
      },
      reads,
    );
  });
  return () => until > 0;
}
