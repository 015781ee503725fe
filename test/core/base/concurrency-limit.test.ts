import { expect } from "chai";
import { ConcurrencyLimit } from "#core/base/concurrency-limit";

describe("a concurrency limit", () => {
  it("starts waiting work in order, urgent work first", () => {
    const limit = new ConcurrencyLimit(2);
    const started: string[] = [];
    const releases: (() => void)[] = [];
    for (const name of ["a", "b", "c", "urgent", "d"])
      limit.enter((release) => {
        started.push(name);
        releases.push(release);
      }, name === "urgent");
    expect(started).to.deep.equal(["a", "b"]);
    releases[0]?.();
    expect(started).to.deep.equal(["a", "b", "urgent"]);
    for (const at of [1, 2]) releases[at]?.();
    expect(started).to.deep.equal(["a", "b", "urgent", "c", "d"]);
  });

  it("runs a long queue of synchronous work without recursion", () => {
    const limit = new ConcurrencyLimit(1);
    let [first, count] = [(): void => undefined, 0];
    limit.enter((release) => {
      first = release;
    });
    for (let n = 0; n < 15_000; n++)
      limit.enter((release) => {
        count += 1;
        release();
      });
    first();
    expect(count).to.equal(15_000);
  });
});
