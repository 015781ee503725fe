import { expect } from "chai";
import { OverloadWatch } from "#prod/runtime/lifecycle/overload-watch";

describe("a server's overload watch", () => {
  it("reports the longest wait, and logs an intermittent overload once", () => {
    const lines = [];
    const load = { expectedWait: 1_500_000, isOverloaded: false, resource: "disk" };
    const watch = new OverloadWatch(new Map([["appends", () => load]]), {
      warn: () => lines.push("begins"),
      info: () => lines.push("ends"),
    });
    expect(watch.report()).to.equal(undefined);
    for (const isOverloaded of [false, true, false, true, false, false, false, false, false, false, true]) {
      load.isOverloaded = isOverloaded;
      watch.check();
    }
    expect(lines).to.deep.equal(["begins", "ends", "begins"]);
    load.isOverloaded = false;
    const waits = Array.from({ length: 5 }, () => {
      watch.check();
      return watch.report()?.waitMs;
    });
    expect(waits).to.deep.equal([1_500, 1_500, 1_500, 1_500, undefined]);
  });
});
