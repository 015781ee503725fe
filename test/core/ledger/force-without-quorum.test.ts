import { expect } from "chai";
import { EnsembleWriter } from "#core/ledger/client/ensemble-writer";

describe("a force that waits for an add", () => {
  it("fails if that add's failure leaves no ack quorum", () => {
    const inFlight = new Map();
    const soon = [];
    const ports = {
      clock: { monotonic: () => 0, soon: (callback) => soon.push(callback), at: () => ({ cancel() {} }) },
      limits: { addTimeout: 1 },
      bookies: {
        sendRequest: (bookie, { type, entryId }, _timeout, onResponse) =>
          inFlight.set(`${bookie} ${entryId ?? type}`, (status) => onResponse({ type, status })),
        connectionTo: () => 1,
        suspect: () => undefined,
        withdrawAdds: () => undefined,
      },
    };
    const writer = new EnsembleWriter(ports, {
      ledgerId: 1n,
      quorums: { ensembleSize: 3, writeQuorumSize: 3, ackQuorumSize: 2 },
      bookies: ["a", "b", "c"],
      lastStored: -1,
      deferredSync: true,
    });
    for (const entryId of [0, 1]) writer.add(entryId, new Uint8Array(1), () => undefined);
    inFlight.get("a 0")("EOK");
    inFlight.get("b 0")("EOK");
    let result: unknown;
    writer.force((error, entryId) => {
      result = error?.code ?? entryId;
    });
    for (const callback of soon.splice(0)) callback();
    inFlight.get("b 1")("EIO");
    expect(result).to.equal(undefined);
    inFlight.get("c 0")("EIO");
    inFlight.get("a force")?.("EOK");
    expect(result).to.equal("not-enough-bookies");
  });
});
