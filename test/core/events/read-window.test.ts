import { expect } from "chai";
import { LogError } from "#core/base/errors";
import { second } from "#core/base/units";
import { ReadWindow } from "#core/events/read-window";
import { FakeClock } from "../client/fake-world.ts";

describe("the window of an event client's reads", () => {
  const timeout = 10 * second;

  /** Sends 32 requests that are expected to be small. A response takes a second, and only `answered` arrive. */
  function outcomesOf(answered: number, seconds: number): readonly string[] {
    const clock = new FakeClock();
    const window = new ReadWindow(clock);
    const outcomes: string[] = [];
    for (let number = 1; number <= 32; number++)
      window.send<void>(
        {
          timeout,
          bytes: 100,
          sizeOf: () => 1_000_000,
          call: (done, timeouts) => {
            const isInTime = number <= answered && number * second <= timeouts * timeout;
            clock.at(clock.monotonic() + (isInTime ? number * second : timeouts * timeout), () =>
              done(isInTime ? undefined : new LogError("timeout", "no answer"), undefined),
            );
          },
        },
        (error) => outcomes.push(error === undefined ? "read" : "failed"),
      );
    clock.run(seconds * second);
    return outcomes;
  }

  it("waits while the responses to earlier requests arrive", () => {
    expect(outcomesOf(32, 33)).to.deep.equal(Array(32).fill("read"));
  });

  it("fails each request once, after a timeout of silence", () => {
    const expected = [...Array(20).fill("read"), ...Array(12).fill("failed")];
    expect(outcomesOf(20, 31)).to.deep.equal(expected);
    expect(outcomesOf(20, 1_000)).to.deep.equal(expected);
  });
});
