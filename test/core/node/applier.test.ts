import { expect } from "chai";
import { emptyLogEnd, encodeEntries } from "#core/base/entry";
import { CommitLog } from "#core/commitlog/commit-log";
import { Applier } from "#core/node/applier";

describe("an applier with a pace", () => {
  const content = { kind: "data", body: new Uint8Array(1_000), session: 0, sequence: 0 } as const;
  const entries = encodeEntries(emptyLogEnd, 1, new Array(10).fill(content));

  function paced(): { applier: Applier; turns: (() => void)[] } {
    const turns: (() => void)[] = [];
    const source = {
      fromWindow: (first: number) => entries.slice(first, first + 1),
      fromDisk: () => expect.fail("no read"),
    };
    const events = {
      applied: () => undefined,
      blocked: () => expect.fail("blocked"),
      programFailed: expect.fail,
    };
    const pace = { turnBytesMax: 3_000, clock: { soon: (run: () => void) => void turns.push(run) } };
    return {
      applier: new Applier(new CommitLog({ sessionsMax: 1, inFlightMax: 1 }), source, events, 100, pace),
      turns,
    };
  }

  it("spreads a backlog over turns, even if more is committed meanwhile", () => {
    const { applier, turns } = paced();
    applier.commit(5);
    applier.commit(9);
    const reached = [applier.appliedIndex];
    for (const turn of turns) {
      turn();
      reached.push(applier.appliedIndex);
    }
    expect(reached).to.deep.equal([2, 5, 8, 9]);
  });

  it("also waits when the entries are committed one by one", () => {
    const { applier, turns } = paced();
    for (const { index } of entries) applier.commit(index);
    expect([applier.appliedIndex, turns.length]).to.deep.equal([2, 1]);
  });

  it("applies nothing after it has stopped", () => {
    const { applier, turns } = paced();
    applier.commit(9);
    applier.stop();
    for (const turn of turns) turn();
    expect(applier.appliedIndex).to.equal(2);
  });
});
