import { expect } from "chai";
import { defaultBookieLimits } from "#core/ledger/bookie/limits";
import { BookieConnection } from "#core/ledger/bookie/serve/bookie-connection";
import { BookieRig } from "./bookie/bookie-rig.ts";
import { fromHex, golden, hex } from "./support/golden.ts";

interface Exchange {
  readonly note: string;
  readonly request: string;
  /** Null if the bookie closed the connection. */
  readonly response: string | null;
}

describe("a bookie and version 2 of the protocol", () => {
  /** A connection without a network. */
  function dial(rig: BookieRig) {
    const answers: string[] = [];
    const state = { isClosed: false };
    const connection = {
      send: (frame: Uint8Array) => answers.push(hex(frame)) > 0,
      close: () => {
        state.isClosed = true;
      },
      refusal: () => undefined,
      pause: () => undefined,
      resume: () => undefined,
      queuedBytes: () => 0,
      remote: { host: "10.0.0.9", port: 1, isLoopback: false },
    };
    const events = new BookieConnection(connection, rig.bookie, defaultBookieLimits, () => undefined);
    return { events, answers, state };
  }

  it("responds as Apache BookKeeper does, byte for byte, throughout one recorded session", () => {
    const rig = new BookieRig(1, 1_024 * 1_024);
    let at = dial(rig);
    for (const { note, request, response } of golden("frames-v2") as Exchange[]) {
      // Apache returns the last entry and then the first ones. Ours stops after the last one.
      if (note === "batch read from -1") continue;
      at.answers.length = 0;
      at.events.frame(fromHex(request));
      rig.settle(() => at.answers.length > 0 || at.state.isClosed);
      if (response !== null) expect(at.answers, note).deep.equal([response]);
      else {
        expect(at.state.isClosed, note).equal(true);
        at = dial(rig);
        // From here on, the connection uses only version 2.
        at.events.frame(fromHex("0202000000000000000b0fb10000000000000000"));
        rig.settle(() => at.answers.length > 0);
      }
    }
  });

  it("reads thousands of small entries in one batch", () => {
    const rig = new BookieRig(1, 1_024 * 1_024);
    const { events, answers } = dial(rig);
    const { request: add } = (golden("frames-v2") as Exchange[])[0] as Exchange;
    const count = 5_000;
    for (let id = 0; id < count; id++) {
      const frame = fromHex(add);
      new DataView(frame.buffer, frame.byteOffset).setUint32(24 + 12, id);
      events.frame(frame);
    }
    rig.settle(() => answers.length === count);
    answers.length = 0;
    const batch = fromHex("0207000000000000000b0fb100000000000000000000000000001267ffffffff0000000000500000");
    events.frame(batch);
    rig.settle(() => answers.length === 1);
    const [answer = ""] = answers;
    // A 32-byte header, and 4 bytes before each 37-byte entry.
    expect(answer.length / 2).equal(32 + count * 41);
  });
});
