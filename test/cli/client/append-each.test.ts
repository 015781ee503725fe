import { expect } from "chai";
import { appendLines } from "#cli/client/append-each";
import type { ClientRun } from "#cli/client/run";
import { CommandFault } from "#prod/platform/process/command-fault";

const run = { signal: new AbortController().signal } as ClientRun;
const lines = (count: number) =>
  ({ kind: "text", text: Array.from({ length: count }, (_, at) => at).join("\n") }) as const;
const later = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

/** Appends five lines, of which those in `refused` fail. Lines in `risky` may be too large. */
function failing(refused: readonly number[], risky: readonly number[] = []): Promise<CommandFault> {
  return appendLines(
    run,
    lines(5),
    "records",
    async (data) => {
      await later();
      if (refused.includes(Number(Buffer.from(data).toString()))) throw new CommandFault("refused", "no");
    },
    (data) => risky.includes(Number(Buffer.from(data).toString())),
  ).then(
    () => expect.fail("it succeeded"),
    (error) => error,
  );
}

describe("appending the lines of an input", () => {
  it("pipelines a bounded number of appends", async () => {
    let [inFlight, peak] = [0, 0];
    const appended = await appendLines(
      run,
      lines(1_000),
      "records",
      async (data) => {
        peak = Math.max(peak, ++inFlight);
        await later();
        inFlight -= 1;
        return Buffer.from(data).toString();
      },
      () => false,
    );
    expect(appended).to.deep.equal({ count: 1_000, first: "0", last: "999" });
    expect(peak).to.be.within(2, 256);
  });

  it("reports an unknown outcome if lines after the failed one were stored", async () => {
    const { retry, message } = await failing([2]);
    expect(retry).to.equal("unknown");
    expect(message).to.contain("The first 2 records of the input were stored; up to 2 later ones");
  });

  it("sends no line after one that is refused for its size", async () => {
    const { retry, message } = await failing([2], [2]);
    expect(retry).to.equal("never");
    expect(message).to.match(/The first 2 records of the input were stored\.$/);
  });

  it("reports a definite failure if all later lines were refused too", async () => {
    const { retry, message } = await failing([3, 4]);
    expect(retry).to.equal("never");
    expect(message).to.match(/The first 3 records of the input were stored\.$/);
  });
});
