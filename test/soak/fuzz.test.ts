import * as fs from "node:fs";
import { expect } from "chai";
import * as fc from "fast-check";
import { LogError } from "#core/base/errors";
import { inputsShort, toSoakFailure } from "#soak/fuzz";
import type { Decoder } from "#soak/fuzz/decoder";
import { allDecoders, scratchFolder } from "#soak/fuzz/decoders";
import { type FuzzTally, feed, newTally } from "#soak/fuzz/feed";
import { Inputs } from "#soak/fuzz/inputs";

const seed = 1;

async function fed(decoder: Decoder, from: number, to: number): Promise<FuzzTally> {
  const tally = newTally(decoder.name);
  for (const _ of feed(await Inputs.of(decoder, seed), { from, to }, tally));
  return tally;
}

/** The report for the first input that fails. */
async function firstOf(decoder: Decoder): Promise<string | undefined> {
  const tally = newTally(decoder.name);
  for (const _ of feed(await Inputs.of(decoder, seed), { from: 0, to: 5_000 }, tally))
    if (tally.failures.length > 0) break;
  return tally.failures[0]?.what;
}

/** Accepts inputs that begin with 1 and refuses the rest. `fault` handles those that contain a 7. */
function injected(fault: (input: Uint8Array) => unknown): Decoder {
  return {
    name: "planted",
    valid: fc.uint8Array({ minLength: 1, maxLength: 8, max: 9 }),
    decode: (input) => {
      if (input.includes(7)) return fault(input);
      if (input[0] !== 1) throw new LogError("malformed-frame", "not a 1");
      return input;
    },
    codes: ["malformed-frame"],
  };
}

describe("fuzzing, the short form of the soak @slow", () => {
  const folder = scratchFolder();
  const decoders = allDecoders(folder);
  after(() => fs.rmSync(folder, { recursive: true, force: true }));

  for (const decoder of decoders) {
    it(`${decoder.name} answers ${inputsShort} inputs with a value or a typed error`, async () => {
      const tally = await fed(decoder, 0, inputsShort);
      expect(tally.failures).to.deep.equal([]);
      expect(tally.inputs).to.equal(inputsShort);
      // The inputs are a mix of valid and invalid.
      expect(tally.values).to.be.greaterThan(100);
      expect(tally.refused).to.be.greaterThan(1_000);
    });
  }

  // No time is measured here, unlike in the soak. An input that never finishes hits the test's timeout.
  it("handles the largest worst-case inputs", () => {
    const lines = Array.from({ length: 4_000 }, (_, n) => `unknown${n}=1`).join("\n");
    const peers = "n0-127.0.0.1:1;".repeat(60_000);
    const large: readonly (readonly [name: string, input: Uint8Array])[] = [
      ["configuration", Buffer.from(lines)],
      ["configuration", Buffer.from(`${"k".repeat(60_000)}=1`)],
      ["configuration", Buffer.from(`dLegerPeers=${peers}`.slice(0, 65_000))],
      ["configuration", Buffer.from("x\\\n".repeat(20_000))],
      ["peer-list", Buffer.from(peers)],
      ["identity", Buffer.alloc(65_536, "crc32c=")],
      ["frame-batch", Buffer.alloc(600_000, Buffer.from([10, 1, 0]))],
    ];
    for (const [name, input] of large) {
      const decoder = decoders.find((one) => one.name === name) as Decoder;
      try {
        decoder.decode(new Uint8Array(input));
      } catch (error) {
        expect(error, name).to.be.instanceOf(LogError);
      }
    }
  });

  it("generates the same inputs for a seed and others for another, each identified by its number", async () => {
    const decoder = decoders[0] as Decoder;
    const [one, again, other] = await Promise.all([1, 1, 2].map((seed) => Inputs.of(decoder, seed)));
    const numbers = [0, 7, 999_999];
    const hex = (inputs: Inputs | undefined): string[] =>
      numbers.map((n) => Buffer.from(inputs?.at(n) ?? []).toString("hex"));
    expect(hex(one)).to.deep.equal(hex(again));
    expect(hex(one)).to.not.deep.equal(hex(other));
  });

  it("reports any other exception, with the input and the command that replays it", async () => {
    const decoder = injected(() => {
      throw new TypeError("x is undefined");
    });
    const [failure] = (await fed(decoder, 0, 2_000)).failures;
    expect(failure).to.include({ decoder: "planted", seed, what: "TypeError: x is undefined" });
    const { input, hex } = failure as { input: number; hex: string };
    expect([...Buffer.from(hex, "hex")]).to.include(7);
    const { replay } = toSoakFailure(failure as Parameters<typeof toSoakFailure>[0]);
    expect(replay).to.equal(`npm run soak -- fuzz --decoder planted --seed 1 --from ${input} --inputs 1`);
    expect((await fed(decoder, input, input + 1)).failures).to.deep.equal([failure]);
  });

  it("reports a typed error that is not one of the decoder's own", async () => {
    const decoder = injected(() => {
      throw new LogError("disk-error", "what disk?");
    });
    expect(await firstOf(decoder)).to.contain("unexpected LogError disk-error");
  });

  it("reports a length that is trusted before it is checked", async () => {
    // Keep every buffer, so that a garbage collection during a measurement cannot hide an allocation.
    const kept: Uint8Array[] = [];
    const decoder = injected((input) => {
      kept.push(new Uint8Array(2 ** 20 + input.length));
      return input;
    });
    expect(await firstOf(decoder)).to.match(/^allocated \d+ bytes for an input of \d+/);
  });

  it("reports a slow input", async () => {
    const decoder = injected(() => {
      for (const until = performance.now() + 220; performance.now() < until;);
      return undefined;
    });
    expect(await firstOf(decoder)).to.match(/^took \d+ ms, at most 200 are allowed/);
  });
});
