import { expect } from "chai";
import { LineBatches } from "#cli/client/line-batches";
import { CommandFault } from "#prod/platform/process/command-fault";

/** @param refusal why the broker rejects a request, if it does. @returns the stored requests, and each line's result. */
async function sendAll(lines: readonly string[], refusal: (batch: string[]) => Error | undefined) {
  const stored: string[][] = [];
  const batches = new LineBatches(async (batch) => {
    const texts = batch.map(({ data }) => Buffer.from(data).toString());
    const error = refusal(texts);
    if (error !== undefined) throw error;
    stored.push(texts);
  });
  const settled = await Promise.allSettled(
    lines.map((line) => batches.send({ data: Buffer.from(line), properties: "" })),
  );
  return { stored, results: settled.map((one) => one.reason?.retry ?? "stored") };
}

describe("the batches of topic send --lines", () => {
  const lines = Array.from({ length: 200 }, (_, n) => `${n}`);

  it("hold the lines that arrive during a request, in order", async () => {
    const { stored } = await sendAll(lines, () => undefined);
    expect(stored.map(({ length }) => length)).to.deep.equal([1, 128, 71]);
    expect(stored.flat()).to.deep.equal(lines);
  });

  it("shrink to what the broker accepts, and end directly before a line that it refuses", async () => {
    const tooLarge = new CommandFault("bad-arguments", "too large");
    const { stored, results } = await sendAll(lines, (batch) =>
      batch.length > 20 || batch.includes("150") ? tooLarge : undefined,
    );
    expect(stored.flat()).to.deep.equal(lines.slice(0, 150));
    expect(results).to.deep.equal(lines.map((_, n) => (n < 150 ? "stored" : "never")));
  });

  it("are not repeated or continued after an unknown outcome", async () => {
    let requests = 0;
    const lost = new CommandFault("unavailable", "no response", "unknown");
    const { results } = await sendAll(lines, () => (++requests === 2 ? lost : undefined));
    expect(requests).to.equal(2);
    expect(results).to.deep.equal(["stored", ...Array(128).fill("unknown"), ...Array(71).fill("never")]);
  });
});
