import { expect } from "chai";
import * as fc from "fast-check";
import { LinkedQueue } from "#core/base/linked-queue";

describe("a linked queue", () => {
  it("behaves as an array does, and removes an item only once", async () => {
    const steps = fc.array(
      fc.tuple(fc.constantFrom("push", "unshift", "shift", "remove", "take"), fc.nat(9)),
    );
    await fc.assert(
      fc.property(steps, (all) => {
        const queue = new LinkedQueue();
        const positions = [];
        let model = [];
        for (const [step, n] of all) {
          if (step === "shift") expect(queue.shift()).to.equal(model.shift());
          else if (step === "take") {
            expect(queue.take((item) => item % 3 === n)).to.deep.equal(
              model.filter((item) => item % 3 === n),
            );
            model = model.filter((item) => item % 3 !== n);
          } else if (step !== "remove") {
            model[step](positions.length);
            positions.push(queue[step](positions.length));
          } else if (n < positions.length) {
            expect(queue.remove(positions[n])).to.equal(model.includes(n));
            model = model.filter((item) => item !== n);
          }
          expect(queue.find((item) => item > n)?.item).to.equal(model.find((item) => item > n));
          expect([queue.size, queue.first]).to.deep.equal([model.length, model[0]]);
        }
        expect(queue.take(() => true)).to.deep.equal(model);
      }),
    );
  });
});
