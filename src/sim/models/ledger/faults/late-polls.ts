import { inject } from "../../../engine/hook.ts";
import type { SimLedgerClient } from "../workload/ledger-client.ts";

const kind = "late-poll";
const lateOneIn = 4;

/**
 * In half of the runs, delays some of a client's long polls by most of the read timeout, as a slow link would.
 * If no entry is confirmed meanwhile, the response arrives after the reader has turned to another bookie.
 */
export function delayLongPolls({ workload, ledgers: { bookies }, ports, name }: SimLedgerClient): void {
  const { cluster, clientFaults, limits } = workload;
  const { world, draw } = cluster.world;
  if (draw(kind, 0) % 2 === 0) return;
  const { clock, process } = ports;
  const subject = `${name}.${process.life}`;
  let polls = 0;
  inject(bookies, "sendRequest", kind, (sendRequest, bookie, request, timeout, onResponse) => {
    const send = (): void => sendRequest(bookie, request, timeout, onResponse);
    if (request.type !== "read" || request.previousLac === undefined || cluster.areFaultsOver) return send();
    const n = polls++;
    const delay = world.decisions.decide({ kind, key: `${subject}#${n}` }, () =>
      draw(`${kind}.${subject}`, n) % lateOneIn === 0 ? `${Math.floor(0.9 * limits.readTimeout)}` : undefined,
    );
    if (delay === undefined) return send();
    world.count(kind);
    world.trace.fault(name, kind, `ledger ${request.ledgerId}`);
    clientFaults.disturb(name);
    clock.at(clock.monotonic() + Number(delay), send);
  });
}
