import { expect } from "chai";
import { second } from "#core/base/units";
import { ReadWindow } from "#core/events/read-window";
import { FakeClock } from "../client/fake-world.ts";

describe("the window of an event client's reads", () => {
  it("lets a request wait while the response before it is arriving, and fails it after a timeout of silence", () => {
    const clock = new FakeClock();
    const startedAt = clock.monotonic();
    const window = new ReadWindow(clock, () => Math.min(clock.monotonic(), startedAt + 25 * second));
    const outcomes: string[] = [];
    for (let number = 0; number < 2; number++)
      window.send<void>(
        { timeout: 10 * second, bytes: 4_000_000, sizeOf: () => 0, call: () => outcomes.push("sent") },
        (error) => outcomes.push(error.code),
      );
    clock.run(34 * second);
    expect(outcomes).to.deep.equal(["sent"]);
    clock.run(2 * second);
    expect(outcomes).to.deep.equal(["sent", "timeout"]);
  });
});
