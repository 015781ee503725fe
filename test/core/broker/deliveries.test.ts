import { expect } from "chai";
import * as fc from "fast-check";
import { popMessagesMax } from "#core/broker/consume/pop-sizes";
import { Deliveries } from "#core/broker/state/deliveries";
import type { Delivery } from "#core/broker/state/open-deliveries";
import { skipped, windowOf } from "#core/broker/state/takes";
import { outcomeBytesMax } from "#core/commitlog/limits";
import "../../support/seeds.ts";

const place = { group: "g", topic: "t" };
const windowFor = (runs: number[], queue = 0, offset = 0) =>
  windowOf({ queue, offset, commitLogOffset: 0, runs });
const nameOf = ({ queue, offset }: Delivery): string => `${queue}:${offset}`;

describe("deliveries of messages", () => {
  it("deliver each message to one consumer at a time, again after its timeout, and never after its acknowledgement", async () => {
    const step = fc.record({
      what: fc.constantFrom("take", "acknowledge", "extend", "restart"),
      pass: fc.nat({ max: 120 }),
      which: fc.nat(),
    });
    await fc.assert(
      fc.property(
        fc.array(step, { maxLength: 60 }),
        fc.array(fc.nat({ max: 6 }), { maxLength: 3 }),
        (steps, ends) => {
          const windows = () => ends.map((end, queue) => windowFor([end, 0], queue));
          let deliveries = new Deliveries();
          let now = 0;
          const held = new Map<string, Delivery>();
          const given: Delivery[] = [];
          const acknowledged = new Set<string>();
          const take = (): readonly Delivery[] => {
            const taken = deliveries.take(
              { ...place, countMax: 2, now, invisibleMs: 100 },
              windows(),
              () => 0,
            );
            for (const one of taken) {
              expect(acknowledged.has(nameOf(one)), "acknowledged before").to.equal(false);
              expect(held.get(nameOf(one))?.until ?? 0, "somebody has it").to.be.at.most(now);
              held.set(nameOf(one), one);
              given.push(one);
            }
            return taken;
          };
          for (const { what, pass, which } of steps) {
            now += pass;
            const one = given[which % Math.max(1, given.length)];
            if (what === "take") take();
            else if (what === "restart") {
              const saved = JSON.parse(JSON.stringify(deliveries.save()));
              deliveries = new Deliveries();
              deliveries.load(saved);
              deliveries.restored(1);
            } else if (one !== undefined) {
              const name = nameOf(one);
              const counts = !acknowledged.has(name) && held.get(name)?.attempt === one.attempt;
              const receipt = { ...place, ...one };
              if (what === "extend") {
                expect(deliveries.extend(receipt, now + 50)).to.equal(counts);
                if (counts) held.set(name, { ...one, until: now + 50 });
              } else {
                expect(deliveries.acknowledge(receipt)).to.equal(counts);
                if (counts) acknowledged.add(name);
              }
            }
          }
          now += 1_000;
          while (take().length > 0);
          const all = ends.reduce((sum, end) => sum + end, 0);
          expect(held.size, "every message was given").to.equal(all);
        },
      ),
      { numRuns: 300 },
    );
  });

  it("acknowledge a list of receipts as they would each in turn, like the previous release", async () => {
    const receipt = fc.record({
      queue: fc.nat({ max: 1 }),
      offset: fc.nat({ max: 79 }),
      count: fc.nat({ max: 70 }),
    });
    const keys = fc.array(fc.constantFrom(0, 0, 0, 1, 2, 3), { minLength: 80, maxLength: 80 });
    await fc.assert(
      fc.property(
        fc.constantFrom(1, 4, 5),
        keys,
        fc.array(receipt, { maxLength: 5 }),
        fc.nat(),
        (format, orders, runs, stale) => {
          const marks = orders.flatMap((order) => [1, order]);
          const take = (deliveries: Deliveries, now: number) =>
            deliveries.take(
              { ...place, countMax: 128, now, invisibleMs: 100 },
              [windowFor(marks, 0), windowFor([80, 0], 1)],
              () => 0,
            );
          const receipts = runs
            .flatMap(({ queue, offset, count }) =>
              Array.from({ length: count }, (_, n) => [queue, offset + n]),
            )
            .map(([queue, offset], at) => ({
              ...place,
              queue,
              offset,
              attempt: (at + stale) % 23 === 0 ? 0 : 1,
            }));
          const [together, inTurn] = [false, true].map((isInTurn) => {
            const deliveries = new Deliveries();
            if (format !== 1) deliveries.upgrade(format);
            take(deliveries, 0);
            const counted = isInTurn
              ? receipts.map((one) => Number(deliveries.acknowledge(one)))
              : [...deliveries.acknowledgeAll(receipts)];
            const open = [...deliveries.of("g", "t").open.values()];
            const saved = deliveries.save();
            return { counted, open, saved, next: take(deliveries, 1_000) };
          });
          expect(JSON.stringify(together)).to.equal(JSON.stringify(inTurn));
        },
      ),
      { numRuns: 60 },
    );
  });

  it("report the largest take in an outcome that the log keeps", () => {
    const largest = Number.MAX_SAFE_INTEGER;
    const delivery = { queue: 65_535, offset: largest, attempt: largest, until: largest, order: 2 ** 32 };
    const taken = Array.from({ length: popMessagesMax }, () => ({ ...delivery, origin: "t".repeat(255) }));
    expect(JSON.stringify(taken).length).to.be.at.most(outcomeBytesMax);
  });

  it("deliver the next message of a message group only after the previous one is acknowledged, and only subscribed tags", () => {
    // The message group is 1 for even offsets and 2 for odd ones. The filter rejects every third.
    const runs = Array.from({ length: 12 }, (_, at) => [1, at % 3 === 0 ? skipped : 1 + (at % 2)]).flat();
    const deliveries = new Deliveries();
    const take = { ...place, countMax: 10, now: 0, invisibleMs: 100 };
    const given: number[] = [];
    for (let turn = 0; turn < 20; turn++) {
      const taken = deliveries.take(take, [windowFor(runs)], () => 0);
      const orders = taken.map(({ offset }) => offset % 2);
      expect(new Set(orders).size, "one of each message group").to.equal(orders.length);
      for (const one of taken) {
        given.push(one.offset);
        expect(deliveries.acknowledge({ ...place, ...one })).to.equal(true);
      }
    }
    expect(given).to.deep.equal([1, 2, 4, 5, 7, 8, 10, 11]);
  });

  it("skip nothing when a scan begins after the next message", () => {
    const deliveries = new Deliveries();
    const take = { ...place, countMax: 9, now: 0, invisibleMs: 100 };
    expect(deliveries.take(take, [windowFor([2, 0], 0, 3)], () => 0)).to.deep.equal([]);
    expect(deliveries.take(take, [windowFor([2, 0])], () => 0).map(({ offset }) => offset)).to.deep.equal([
      0, 1,
    ]);
  });

  it("forget messages that the queue no longer retains", () => {
    const deliveries = new Deliveries();
    const take = { ...place, countMax: 2, now: 0, invisibleMs: 100 };
    expect(deliveries.take(take, [windowFor([4, 0])], () => 0).map(({ offset }) => offset)).to.deep.equal([
      0, 1,
    ]);
    const later = deliveries.take({ ...take, countMax: 9, now: 200 }, [windowFor([4, 0])], () => 1);
    expect(later.map(({ offset }) => offset)).to.deep.equal([1, 2, 3]);
  });
});
