import { expect } from "chai";
import * as fc from "fast-check";
import { second } from "#core/base/units";
import type { MetadataState } from "#core/metadata/state";
import { FakeClock } from "./support/fake-clock.ts";
import { InProcessLog, RawClient, serverOn } from "./support/own-log.ts";
import { recordedFrames } from "./support/recordings.ts";
import { TestClient } from "./support/test-client.ts";

/** Requests that real clients sent. */
const requests = recordedFrames()
  .filter(({ byServer, isFirst }) => !byServer && !isFirst)
  .map(({ frame }) => frame);

const edit = fc.record({ at: fc.nat(), value: fc.constantFrom(0, 1, 2, 47, 127, 128, 255) });
const broken = fc.record({
  request: fc.nat(),
  edits: fc.array(edit, { maxLength: 3 }),
  cut: fc.option(fc.nat({ max: 40 }), { freq: 4 }),
});

function frameOf({
  request,
  edits,
  cut,
}: {
  request: number;
  edits: { at: number; value: number }[];
  cut: number | null;
}): Uint8Array {
  const frame = (requests[request % requests.length] as Uint8Array).slice();
  for (const { at, value } of edits) frame[at % frame.length] = value;
  return cut === null ? frame : frame.subarray(0, Math.max(frame.length - cut, 0));
}

function dump(state: MetadataState): unknown {
  return [...state.tree.entries()].sort(([a], [b]) => (a < b ? -1 : 1));
}

describe("requests with flipped and missing bytes", () => {
  it("never stop a server, are each answered or close their connection, and leave equal trees", async () => {
    expect(requests.length).to.be.above(500);
    await fc.assert(
      fc.property(fc.array(broken, { minLength: 10, maxLength: 60 }), (all) => {
        const clock = new FakeClock(1_700_000_000_000);
        const log = new InProcessLog(clock);
        const { server, state } = serverOn(log, clock);
        const other = log.state();
        let line = new RawClient(server, clock);
        const greet = (): void => {
          line = new RawClient(server, clock);
          new TestClient(line).greet(10_000);
          clock.settle();
        };
        greet();
        for (const one of all) {
          if (line.isOver) greet();
          const before = line.frames.length;
          line.send(frameOf(one));
          clock.settle();
          expect(line.frames.length > before || line.isOver).to.equal(true);
        }
        clock.pass(60 * second);
        expect(state.sessions.size).to.equal(0);
        expect(dump(other)).to.deep.equal(dump(state));
      }),
      { numRuns: 100 },
    );
  });
});
