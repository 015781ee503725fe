import { expect } from "chai";
import { sharedCall } from "#core/base/shared-call";
import type { Done } from "#core/base/task";

describe("a shared call", () => {
  it("passes each caller the result of a call that started after its request", () => {
    const started: Done<string>[] = [];
    const call = sharedCall<string>((done) => void started.push(done));
    const results: string[] = [];
    const request = (name: string): void =>
      call((error, value) => {
        results.push(`${name} ${error?.message ?? value}`);
        if (name === "a") request("d");
      });
    for (const name of ["a", "b", "c"]) request(name);
    expect(started).to.have.length(1);
    started[0](undefined, "first");
    started[1](new Error("second"), "");
    started[2](undefined, "third");
    expect(results).to.deep.equal(["a first", "b second", "c second", "d third"]);
    expect(started).to.have.length(3);
  });
});
