import { expect } from "chai";
import { millisecond, second } from "#core/base/units";
import { EntryStream } from "#core/ledger/client/entry-stream";
import type { LedgerWriter } from "#core/ledger/client/ledger-writer";
import { NodeCluster } from "./support/node-cluster.ts";

/** Records the bookies that receive an explicit LAC. The idle timer is off, so that only readers can cause one. */
function watchLacs({ client }: NodeCluster): string[] {
  Object.assign(client.limits, { explicitLacDelay: 0 });
  const { bookies } = client;
  const sendRequest = bookies.sendRequest.bind(bookies);
  const receivers: string[] = [];
  bookies.sendRequest = (bookie, request, ...rest) => {
    if (request.type === "write-lac") receivers.push(bookie);
    sendRequest(bookie, request, ...rest);
  };
  return receivers;
}

function tail(cluster: NodeCluster, writer: LedgerWriter): { seen: number[]; stop(): void } {
  const reader = writer.reader();
  const options = { from: reader.lastAddConfirmed + 1, to: Number.POSITIVE_INFINITY, follow: true };
  const stream = new EntryStream(reader, cluster.client.limits, options);
  const seen: number[] = [];
  const next = (): void =>
    stream.next((_error, entry) => {
      if (entry === undefined) return;
      expect(entry.entryId).to.be.at.most(writer.lastAddConfirmed);
      seen.push(entry.entryId);
      next();
    });
  next();
  return { seen, stop: () => reader.close() };
}

describe("a tailing reader", () => {
  for (const writeQuorumSize of [3, 2])
    it(`is woken without a timer, through one bookie (write quorum ${writeQuorumSize} of 3)`, () => {
      const cluster = new NodeCluster(3);
      const receivers = watchLacs(cluster);
      const writer = cluster.create({ writeQuorumSize });
      for (let n = 0; n < 3; n++) cluster.append(writer);
      const { seen } = tail(cluster, writer);
      for (let entryId = 3; entryId < 9; entryId++) {
        cluster.pass(100 * millisecond);
        cluster.append(writer);
        cluster.pass(100 * millisecond);
        expect(seen.at(-1)).to.equal(entryId);
      }
      if (writeQuorumSize === 3) expect(receivers).to.have.length(6);
    });

  it("costs the writer nothing before it arrives or after it has left", () => {
    const cluster = new NodeCluster(3);
    const receivers = watchLacs(cluster);
    const writer = cluster.create();
    cluster.append(writer);
    const { stop } = tail(cluster, writer);
    cluster.pass(100 * millisecond);
    stop();
    cluster.pass(3 * second);
    cluster.append(writer);
    cluster.pass(second);
    expect(receivers).to.deep.equal([]);
  });
});
