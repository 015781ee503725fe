import { expect } from "chai";
import fc from "fast-check";
import { SteadyWall } from "#core/io/steady-wall";

describe("the wall time for retention", () => {
  const span = 100;
  const steps = fc.array(
    fc.record({
      elapsed: fc.nat(150),
      jump: fc.oneof(fc.constant(0), fc.integer({ min: -1_000, max: 1_000 })),
    }),
  );
  const start = () => {
    const time = { monotonic: 0, wall: 10_000 };
    const steady = new SteadyWall({ monotonic: () => time.monotonic, wall: () => time.wall }, span);
    const read = (elapsed: number, jump: number): number => {
      time.monotonic += elapsed;
      time.wall += elapsed + jump;
      return steady.now();
    };
    return { time, read };
  };

  it("never makes an earlier time look older than it is, within the retention period", () => {
    fc.assert(
      fc.property(steps, (all) => {
        const { time, read } = start();
        const stamps = [{ ...time }];
        for (const { elapsed, jump } of all) {
          const now = read(elapsed, jump);
          stamps.push({ ...time });
          for (const { monotonic, wall } of stamps) {
            const age = time.monotonic - monotonic;
            if (age < span) expect(now - wall).to.be.at.most(age);
          }
        }
      }),
    );
  });

  it("returns to the wall clock two periods after the last jump", () => {
    fc.assert(
      fc.property(steps, (all) => {
        const { time, read } = start();
        for (const { elapsed, jump } of all) read(elapsed, jump);
        read(span, 0);
        expect(read(span, 0)).to.equal(time.wall);
      }),
    );
  });
});
