import type * as fs from "node:fs";
import { createRequire, syncBuiltinESMExports } from "node:module";
import { expect } from "chai";
import { DescriptorReserve } from "#prod/runtime/lifecycle/descriptor-reserve";

describe("the file descriptors reserved for the health pages", () => {
  const host = createRequire(import.meta.url)("node:fs") as { openSync: unknown; closeSync: unknown };
  const { openSync, closeSync } = host as typeof fs;
  const open = new Set<number>();
  /** This process's descriptor limit. */
  let max = 0;
  before(() => {
    let next = 0;
    host.openSync = () => {
      if (open.size >= max) throw Object.assign(new Error("too many open files"), { code: "EMFILE" });
      open.add(++next);
      return next;
    };
    host.closeSync = (one: number) => expect(open.delete(one)).to.equal(true);
    syncBuiltinESMExports();
  });
  after(() => {
    Object.assign(host, { openSync, closeSync });
    syncBuiltinESMExports();
  });

  it("are released and reported before descriptors run out, and reserved again when plenty are free", () => {
    const reported: boolean[] = [];
    const reserve = new DescriptorReserve((starved) => reported.push(starved));
    const others = (count: number): void => {
      max = 100 - count;
      reserve.check();
    };
    max = 100;
    reserve.start();
    const held = open.size;
    expect(held).to.be.above(2);
    others(100 - held - 10);
    expect([open.size, reserve.isStarved]).to.deep.equal([held, false]);
    others(100 - held - 1);
    expect([open.size, reserve.isStarved]).to.deep.equal([0, true]);
    // The released descriptors alone do not end the shortage.
    others(100 - held - 2);
    expect([open.size, reserve.isStarved]).to.deep.equal([0, true]);
    others(0);
    expect([open.size, reserve.isStarved]).to.deep.equal([held, false]);
    expect(reported).to.deep.equal([true, false]);
    reserve.stop();
    expect(open.size).to.equal(0);
  });
});
