import { expect } from "chai";
import { BackpressureQueue, unlessFull } from "#prod/client/backpressure-queue";
import { utf8 } from "../../core/ledger/support/golden.ts";
import { LedgerCluster } from "../../core/ledger/support/ledger-cluster.ts";

describe("the backpressure queue in front of a ledger's writer", () => {
  function queued() {
    const cluster = new LedgerCluster(3);
    const writer = cluster.create(cluster.client({ pendingAddsMax: 10 }));
    const queue = new BackpressureQueue((text) => new Error(text));
    writer.onCapacity = () => queue.admit();
    const results: (number | string | undefined)[] = [];
    const done = (error: Error | undefined, id?: number) =>
      results.push((error as { code?: string })?.code ?? id);
    const append = () => {
      const waiter = {
        bytes: 1,
        tryBegin: () => unlessFull(() => writer.append(utf8("e"), done)),
        refuse: done,
      };
      queue.submit(waiter);
      return waiter;
    };
    return { cluster, writer, queue, results, append };
  }

  it("starts all appends in call order before the ledger is closed, except a withdrawn one", () => {
    const { cluster, writer, queue, results, append } = queued();
    const waiters = Array.from({ length: 301 }, append);
    expect([0, 200, 200].map((at) => queue.withdraw(waiters[at]))).to.deep.equal([false, true, false]);
    expect(cluster.call<number>((done) => queue.whenEmpty(() => writer.close(done)))).to.equal(299);
    expect(results).to.deep.equal(Array.from({ length: 300 }, (_, id) => id));
  });

  it("refuses the queued appends when the writer is fenced", () => {
    const { cluster, writer, results, append } = queued();
    cluster.open(cluster.client(), writer.ledgerId);
    for (let n = 0; n < 100; n++) append();
    cluster.until(() => results.length === 100);
    expect(new Set(results)).to.deep.equal(new Set(["ledger-fenced"]));
  });
});
