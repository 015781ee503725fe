import { expect } from "chai";
import { type Done, runTask, type Task, wait } from "#core/base/task";

/** Calls that the test completes explicitly. */
class Calls {
  readonly open: Done<number>[] = [];
  readonly call = (done: Done<number>): void => {
    this.open.push(done);
  };
}

describe("task", () => {
  it("resumes with the result of each call, and reports its own result at the end", () => {
    const calls = new Calls();
    const reported: unknown[] = [];
    function* sum(): Task<number> {
      const a = yield* wait<number>(calls.call);
      const b = yield* wait<number>(calls.call);
      return a + b;
    }
    runTask(sum(), (error, value) => reported.push(error, value));
    expect(reported).to.deep.equal([]);
    expect(calls.open).to.have.length(1);
    calls.open[0]?.(undefined, 3);
    expect(calls.open).to.have.length(2);
    calls.open[1]?.(undefined, 4);
    expect(reported).to.deep.equal([undefined, 7]);
  });

  it("throws a call's error at the point of the wait, so that it can be caught there", () => {
    const calls = new Calls();
    const reported: unknown[] = [];
    const fault = new Error("no room");
    function* careful(): Task<string> {
      try {
        yield* wait<number>(calls.call);
        return "written";
      } catch (error) {
        return `caught ${(error as Error).message}`;
      }
    }
    runTask(careful(), (error, value) => reported.push(error, value));
    calls.open[0]?.(fault, undefined as never);
    expect(reported).to.deep.equal([undefined, "caught no room"]);
    runTask(wait<number>(calls.call), (error, value) => reported.push(error, value));
    calls.open[1]?.(fault, undefined as never);
    expect(reported.slice(2)).to.deep.equal([fault, undefined]);
  });

  it("that never waits completes synchronously", () => {
    const reported: unknown[] = [];
    // biome-ignore lint/correctness/useYield: that is what the test is about
    function* nothing(): Task<string> {
      return "done";
    }
    runTask(nothing(), (error, value) => reported.push(error, value));
    expect(reported).to.deep.equal([undefined, "done"]);
  });

  it("propagates an exception from its completion callback instead of treating it as its own failure", () => {
    const calls = new Calls();
    let reported = 0;
    runTask(wait<number>(calls.call), () => {
      reported += 1;
      throw new Error("a bug above");
    });
    expect(() => calls.open[0]?.(undefined, 1)).to.throw("a bug above");
    expect(reported).to.equal(1);
  });
});
