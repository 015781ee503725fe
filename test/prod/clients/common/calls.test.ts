import { expect } from "chai";
import { LogError } from "#core/base/errors";
import { runTask } from "#core/base/task";
import { second } from "#core/base/units";
import { MetadataFault } from "#core/io/metadata";
import { retried, withRetries } from "#core/io/metadata-retries";
import { LedgerFault } from "#core/ledger/fault";
import { Calls } from "#prod/clients/common/calls";
import { Turns } from "#prod/platform/process/turn";
import { FakeClock } from "../../../core/metadata/support/fake-clock.ts";

describe("a call without metadata servers", () => {
  const callsOn = (clock: FakeClock): Calls => new Calls(clock, new Turns(), ({ code }) => new Error(code));

  for (const [timeoutMs, code, expected] of [
    [undefined, "connection-lost", 5],
    [19_500, "connection-lost", 20],
    [19_500, "session-expired", 20],
    [19_500, "not-authorised", 1],
  ] as const)
    it(`makes ${expected} attempts after ${code} with a timeout of ${timeoutMs}, even if nested`, async () => {
      const clock = new FakeClock(0);
      const calls = callsOn(clock);
      const metadata = { retryWindow: () => calls.retryWindow() };
      let attempts = 0;
      const attempt = (done): void => {
        attempts += 1;
        clock.at(clock.monotonic() + second, () => done(new MetadataFault(code, "/")));
      };
      const result = calls.run({ timeoutMs }, (done) =>
        runTask(
          withRetries(metadata, () => retried(metadata, attempt)),
          done,
        ),
      );
      clock.pass(100 * second);
      expect(await result.catch((error) => error)).to.be.an("error");
      expect(attempts).to.equal(expected);
    });

  it("keeps connecting until its timeout, and then reports why it could not", async () => {
    const clock = new FakeClock(0);
    const fault = new LedgerFault("metadata-unavailable", "down", new LogError("unavailable", "down"));
    let attempts = 0;
    const connect = async (): Promise<void> => {
      attempts += 1;
      clock.pass(10 * second);
      throw fault;
    };
    const result = callsOn(clock).runAfter({ timeoutMs: 25_000 }, connect, () => undefined);
    expect(await result.catch((error) => error)).to.equal(fault);
    expect(attempts).to.equal(3);
  });
});
