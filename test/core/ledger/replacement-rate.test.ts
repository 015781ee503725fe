import { expect } from "chai";
import { runTask, wait } from "#core/base/task";
import { millisecond } from "#core/base/units";
import { EnsembleWriter } from "#core/ledger/client/ensemble-writer";
import { defaultLedgerClientLimits } from "#core/ledger/client/limits";
import { LedgerFault } from "#core/ledger/fault";
import { FakeClock } from "../metadata/support/fake-clock.ts";

describe("a writer whose registered bookies refuse its connections", () => {
  /** Adds one entry to the ensemble a, x. The first of `spares` that is not excluded replaces a failed bookie. */
  function addEntry(spares, refusing) {
    const clock = new FakeClock(0);
    const later = (callback) => clock.at(clock.monotonic() + millisecond, callback);
    const bookies = {
      sendRequest: (bookie, _request, _timeout, onResponse) =>
        later(() => onResponse(refusing.has(bookie) ? undefined : { type: "add", status: "EOK" })),
      suspect: () => undefined,
      withdrawAdds: () => undefined,
      *pick(_count, excluded) {
        yield* wait(later);
        const bookie = spares.find((spare) => !excluded.has(spare));
        if (bookie === undefined) throw new LedgerFault("not-enough-bookies", "no bookie is available");
        return [bookie];
      },
      replacements: { ensembleChanges: { run: runTask } },
    };
    const published = [];
    const results = [];
    const writer = new EnsembleWriter(
      { clock, bookies, limits: defaultLedgerClientLimits },
      {
        ledgerId: 1n,
        quorums: { ensembleSize: 2, writeQuorumSize: 2, ackQuorumSize: 2 },
        bookies: ["a", "x"],
        lastStored: -1,
        *publish(fragment) {
          published.push(fragment.bookies.join());
          yield* wait(later);
          return true;
        },
      },
    );
    writer.add(0, new Uint8Array(1), (error) => results.push(error));
    return { clock, published, results };
  }

  it("changes its ensemble a few times per second, and continues when one of them recovers", () => {
    const refusing = new Set(["x", "y"]);
    const { clock, published, results } = addEntry(["x", "y"], refusing);
    clock.pass(2_000 * millisecond);
    expect(published.length).to.be.within(2, 16);
    expect(results).to.deep.equal([]);
    refusing.delete("y");
    clock.pass(300 * millisecond);
    expect(results).to.deep.equal([undefined]);
  });

  it("reaches a spare that the placement ranks below two of them", () => {
    const { clock, published, results } = addEntry(["x", "y", "z"], new Set(["x", "y"]));
    clock.pass(20 * millisecond);
    expect(published).to.deep.equal(["a,y", "a,z"]);
    expect(results).to.deep.equal([undefined]);
  });
});
