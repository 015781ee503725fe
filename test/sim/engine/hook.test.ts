import { expect } from "chai";
import { inject, observe } from "#sim/engine/hook";

type Done = (value: string) => void;

describe("the hook on a method", () => {
  it("orders observers and faults in the same way, whichever registers first", () => {
    for (const order of ["oab", "oba", "aob", "abo", "boa", "bao"]) {
      const log: string[] = [];
      const port = { get: (path: string, done: Done) => done(`${path}!`) };
      for (const name of order)
        if (name === "o")
          observe(port, "get", (call, path, done) => {
            log.push(`calls ${path}`);
            call.after(done, () => log.push("after"));
            call.before(done, (value) => log.push(`before ${value}`));
          });
        else inject(port, "get", name, (get, path, done) => get(path + name, (value) => done(value + name)));
      port.get("/", (value) => log.push(`handles ${value}`));
      expect(log, order).to.deep.equal(["calls /", "before /ab!ba", "handles /ab!ba", "after"]);
    }
  });

  it("shows observers a call that a fault drops", () => {
    const seen: string[] = [];
    const port = { get: (_path: string) => expect.fail("the fault has dropped it") };
    inject(port, "get", "drop", () => undefined);
    observe(port, "get", (_call, path) => seen.push(path));
    port.get("/");
    expect(seen).to.deep.equal(["/"]);
  });

  it("reports how a method or its task ends, and passes that on", () => {
    const seen: unknown[] = [];
    const port = {
      parse: (text: string) => JSON.parse(text),
      *task(text: string) {
        yield;
        return JSON.parse(text);
      },
    };
    for (const method of ["parse", "task"])
      observe(port, method, (call) => call.ended((error, value) => seen.push(error?.name ?? value)));
    expect(port.parse("1")).to.equal(1);
    expect(() => port.parse("{")).to.throw(SyntaxError);
    const task = port.task("2");
    task.next();
    expect(seen).to.deep.equal([1, "SyntaxError"]);
    expect(task.next().value).to.equal(2);
    expect(() => [...port.task("{")]).to.throw(SyntaxError);
    expect(seen).to.deep.equal([1, "SyntaxError", 2, "SyntaxError"]);
  });
});
