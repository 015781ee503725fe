import { expect } from "chai";
import * as fc from "fast-check";
import { second } from "#core/base/units";
import { requests, responseCodes } from "#core/broker/protocol/codes";
import { decodeMessages } from "#core/broker/protocol/message";
import { OldMaster, topicsOf } from "./support/old-master.ts";
import { InProcessBroker, textOf } from "./support/own-broker.ts";
import { bodiesIn, commit, half, idIn, pop } from "./support/shorthands.ts";

describe("retention", () => {
  let broker: InProcessBroker;
  beforeEach(() => {
    broker = new InProcessBroker();
  });
  const fill = (bytes = 10_000) => broker.send("bulk", "x".repeat(bytes));

  it("leaves the order and the number of releases as they are, whenever it runs", async () => {
    const step = fc.oneof(fc.integer({ min: 1, max: 6 }), fc.constantFrom("expire", "restart"));
    await fc.assert(
      fc.property(fc.array(step, { minLength: 4, maxLength: 12 }), (steps) => {
        broker = new InProcessBroker();
        const start = Math.floor(broker.clock.wall() / 1_000) + 60_000;
        const sent: [due: number, body: string][] = [];
        for (const [at, action] of steps.entries())
          if (action === "restart") broker.restart();
          else if (action === "expire") expect([fill().code, broker.expireAll()]).to.deep.equal([0, true]);
          else {
            sent.push([action, `m${at}`]);
            broker.send("t", `m${at}`, { TIMER_DELIVER_MS: String(start + 1_000 * action) });
          }
        expect(broker.state.delayedCount).to.equal(sent.length);
        broker.clock.pass(70 * second);
        expect(broker.pull("t").map(textOf)).to.deep.equal(
          sent.sort(([a], [b]) => a - b).map(([, body]) => body),
        );
        expect(broker.state.delayedCount).to.equal(0);
      }),
      { numRuns: 15 },
    );
  });

  it("keeps the ids of delayed and half messages, and retries, through several copies", () => {
    const ids = [broker.send("t", "delayed", { TIMER_DELAY_SEC: "60" }), broker.send("t", "half", half)].map(
      idIn,
    );
    const failed = idIn(broker.send("other", "failed"));
    broker.ask(requests.sendMessageBack, { group: "g", offset: failed, delayLevel: "5" });
    for (let round = 0; round < 3; round++) {
      fill();
      expect(broker.expireAll()).to.equal(true);
    }
    broker.restart();
    const found = [...ids, failed].flatMap((offset) =>
      decodeMessages(broker.ask(requests.viewMessageById, { offset }).body),
    );
    expect(found.map(({ commitLogOffset }) => String(commitLogOffset))).to.deep.equal(ids);
    expect(commit(broker, ids[1])).to.equal(0);
    broker.clock.pass(60 * second);
    expect(broker.pull("t").map(textOf)).to.deep.equal(["half", "delayed"]);
    expect(broker.pull("%RETRY%g").map(textOf)).to.deep.equal(["failed"]);
  });

  it("copies a backlog that exceeds a batch by count and by size once, and not again until the log has grown", () => {
    const bodies = Array.from({ length: 300 }, (_, n) => String(n).padEnd(n < 3 ? 600_000 : 1));
    for (const body of bodies) broker.send("t", body, { TIMER_DELAY_SEC: "60" });
    const { position } = broker.state;
    expect([broker.expireAll(), broker.expireAll()]).to.deep.equal([true, false]);
    expect(broker.state.schedule.lastCopy).to.equal(position + bodies.length);
    fill(2_000_000);
    expect(broker.expireAll()).to.equal(true);
    broker.clock.pass(60 * second);
    expect(broker.pull("t", 0, { maxMsgNums: "400", maxMsgBytes: "4000000" }).map(textOf)).to.deep.equal(
      bodies,
    );
  });

  it("makes the first copy of a message at once, however little the log has grown since other copies", () => {
    const mayDeleteBefore = (start: number): boolean => {
      broker.neededFrom(start);
      broker.clock.pass(2 * second);
      return broker.neededFrom(start) === start;
    };
    const large = Number(idIn(broker.send("t", "x".repeat(100_000), { TIMER_DELAY_SEC: "60" })));
    broker.faults.push("pending-full", "pending-full");
    expect(mayDeleteBefore(large + 1), "its copy is refused").to.equal(false);
    const small = Number(idIn(broker.send("t", "small", { TIMER_DELAY_SEC: "60" })));
    expect([mayDeleteBefore(large + 1), broker.state.schedule.lastCopy]).to.deep.equal([true, small + 1]);
    expect(mayDeleteBefore(small + 1)).to.equal(true);
    expect(broker.expireAll(), "the copies are not copied again").to.equal(false);
  });

  it("keeps a popped message for its retry, and for one more period once it is visible again", () => {
    broker.send("t", "failed");
    pop(broker);
    const expireAfter = (seconds: number): void => {
      broker.clock.pass(seconds * second);
      fill();
      expect(broker.expireAll()).to.equal(true);
    };
    for (const seconds of [0, 0, 60]) expireAfter(seconds);
    broker.restart();
    expect(broker.state.queue("t", 0).first).to.equal(1);
    const retry = pop(broker);
    expect([bodiesIn(retry), retry.fields["receipts"]]).to.deep.equal([["failed"], "0:0:2"]);
    for (const seconds of [60, 0]) expireAfter(seconds);
    expect(pop(broker).code).to.equal(responseCodes.pullNotFound);
  });

  it("waits while a message cannot be read, or its copy is refused", () => {
    const id = idIn(broker.send("t", "half", half));
    broker.unreadable.add(Number(id));
    expect(broker.expireAll()).to.equal(false);
    broker.unreadable.clear();
    broker.faults.push(...Array(10).fill("disk-full"));
    expect(broker.expireAll()).to.equal(false);
    broker.faults.length = 0;
    expect([broker.expireAll(), commit(broker, id)]).to.deep.equal([true, 0]);
  });

  it("copies the delayed messages of a legacy master before it deletes its files", () => {
    const master = new OldMaster();
    const properties = { REAL_TOPIC: "t", REAL_QID: "0", UNIQ_KEY: "d" };
    master.store("SCHEDULE_TOPIC_XXXX", "delayed", { queue: 4, properties, storedAt: 1_700_000_000_000 });
    broker = new InProcessBroker(master.log, master.leave({ topics: topicsOf(0, "t") }));
    broker.state.forgotten = () => master.messages.clear();
    master.kept = master.end;
    broker.clock.pass(5 * second);
    expect([master.messages.size, broker.state.delayedCount]).to.deep.equal([0, 1]);
    broker.clock.pass(60 * second);
    expect(broker.pull("t").map(textOf)).to.deep.equal(["delayed"]);
  });
});
