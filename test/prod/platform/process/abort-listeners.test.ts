import { getEventListeners } from "node:events";
import { expect } from "chai";
import { addAbortListener, removeAbortListener } from "#prod/platform/process/abort-listeners";

describe("the abort listeners of a shared signal", () => {
  it("use one event listener, and run in order unless they were removed", () => {
    const controller = new AbortController();
    const called = [];
    const listeners = [0, 1, 2].map((n) => () => called.push(n));
    for (const listener of listeners) addAbortListener(controller.signal, listener);
    removeAbortListener(controller.signal, listeners[1]);
    expect(getEventListeners(controller.signal, "abort")).to.have.length(1);
    controller.abort();
    expect(called).to.deep.equal([0, 2]);
  });

  it("leave nothing on the signal after the last one", () => {
    const { signal } = new AbortController();
    const listener = () => undefined;
    addAbortListener(signal, listener);
    removeAbortListener(signal, listener);
    expect(getEventListeners(signal, "abort")).to.deep.equal([]);
  });
});
