import { inject } from "../../../engine/hook.ts";
import type { SimLedgerClient } from "../workload/ledger-client.ts";

/**
 * Delays some of a client's long polls by most of the read timeout, as a slow link would.
 * If no entry is confirmed meanwhile, the response arrives after the reader has turned to another bookie.
 */
export function delayLongPolls({ workload, ledgers: { bookies }, ports, name }: SimLedgerClient): void {
  const { latePolls: fault, clientFaults, limits } = workload;
  const { clock } = ports;
  inject(bookies, "sendRequest", fault.kind, (sendRequest, bookie, request, timeout, onResponse) => {
    const send = (): void => sendRequest(bookie, request, timeout, onResponse);
    if (request.type !== "read" || request.previousLac === undefined || !fault.occurs()) return send();
    fault.struck(name, `ledger ${request.ledgerId}`);
    clientFaults.disturb(name);
    clock.at(clock.monotonic() + Math.floor(0.9 * limits.readTimeout), send);
  });
}
