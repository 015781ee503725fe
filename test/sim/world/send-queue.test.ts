import { expect } from "chai";
import * as fc from "fast-check";
import { SendQueue } from "#sim/world/send-queue";
import { Hold } from "#sim/world/steps";

describe("a connection whose messages are held", () => {
  it("sends them in order up to the first lost one, in whatever order they are released", async () => {
    const message = fc.record({
      fate: fc.constantFrom("sent", "held", "held", "lost"),
      releasedAt: fc.nat(),
    });
    await fc.assert(
      fc.property(fc.array(message), (messages) => {
        const sent = [];
        let isBroken = false;
        const queue = new SendQueue(() => {
          isBroken = true;
        });
        const queued = messages.map((message, number) => {
          const hold = message.fate === "sent" ? undefined : new Hold(() => undefined);
          queue.add(hold, () => sent.push(number));
          return { ...message, hold };
        });
        for (const { hold, fate } of queued.sort((a, b) => a.releasedAt - b.releasedAt))
          hold?.release(fate === "lost");
        const firstLost = messages.findIndex(({ fate }) => fate === "lost");
        expect(isBroken).to.equal(firstLost >= 0);
        expect(sent).to.deep.equal([...messages.keys()].slice(0, isBroken ? firstLost : undefined));
      }),
    );
  });
});
