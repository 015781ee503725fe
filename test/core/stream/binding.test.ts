import { expect } from "chai";
import { ledgerServers } from "#core/stream/binding";

describe("the metadata servers of a namespace's ledgers", () => {
  const resolved = (bkZkServers: string, dlZkServersForWriter: string): string =>
    ledgerServers({ bkZkServers, dlZkServersForWriter }, "new:1,new:2");

  it("move with the namespace if both were on one ensemble, however it was spelled", () => {
    for (const [ledgers, namespace] of [
      ["a:1", "a:1"],
      ["b:1,a:1", "a:1"],
      ["localhost", "127.0.0.1:2181"],
      ["new:2", ""],
    ])
      expect(resolved(ledgers, namespace), ledgers).to.equal("new:1,new:2");
  });

  it("stay as recorded if they may be another ensemble or another tree", () => {
    for (const [ledgers, namespace] of [
      ["a:2", "a:1"],
      ["a:1,b:1/other", "a:1,b:1"],
      ["a:1", ""],
    ])
      expect(resolved(ledgers, namespace)).to.equal(ledgers);
  });
});
