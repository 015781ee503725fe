import { expect } from "chai";
import * as fc from "fast-check";
import { commitNoticeDelayMax } from "#core/raft/commit-notice";
import { Machine, node } from "../../support/raft-machine.ts";

/** A leader whose appends commit at once. Records when follower n1 learns of each commit. */
class Leader {
  readonly machine = new Machine({ config: { heartbeatInterval: 1e12, electionTimeoutMax: 1e12 } });
  /** For each append: the time from its commit until n1 was sent that commit index. */
  readonly delays: number[] = [];
  heartbeats = 0;
  private unreported: { index: number; at: number }[] = [];

  constructor() {
    this.machine.becomeReadyLeader();
  }

  append(): void {
    const m = this.machine;
    m.propose("x");
    this.observe();
    const index = m.raft.view.lastIndex;
    m.synced();
    this.unreported.push({ index, at: m.now });
    for (const follower of [1, 2]) {
      m.accept(follower, index);
      this.observe();
    }
  }

  /** Lets time pass, with a tick at each of Raft's deadlines. */
  wait(micros: number): void {
    const m = this.machine;
    const end = m.now + micros;
    while (m.raft.deadline() <= end) {
      m.tick(m.raft.deadline() - m.now);
      this.observe();
    }
    m.now = end;
  }

  waitForFollower(): void {
    if (this.unreported.length > 0) this.wait(commitNoticeDelayMax);
    expect(this.unreported).to.deep.equal([]);
  }

  private observe(): void {
    const m = this.machine;
    for (const sent of [...m.sent("heartbeat"), ...m.sent("append-entries")]) {
      if (sent.to !== node(1)) continue;
      if (sent.type === "heartbeat") this.heartbeats += 1;
      for (const { index, at } of this.unreported)
        if (index <= sent.commitIndex) this.delays.push(m.now - at);
      this.unreported = this.unreported.filter(({ index }) => index > sent.commitIndex);
    }
  }
}

describe("a leader's commit notices", () => {
  it("reach a follower within the limit, whatever the gaps between appends", async () => {
    const gaps = fc.array(fc.oneof(fc.nat(1_000), fc.nat(3 * commitNoticeDelayMax)), {
      minLength: 40,
      maxLength: 200,
    });
    await fc.assert(
      fc.property(gaps, (list) => {
        const leader = new Leader();
        for (const gap of list) {
          leader.append();
          leader.wait(gap);
        }
        leader.waitForFollower();
        expect(leader.delays).to.have.length(list.length);
        expect(Math.max(...leader.delays)).to.be.at.most(commitNoticeDelayMax);
      }),
    );
  });

  it("need no messages of their own while one append follows another", () => {
    const leader = new Leader();
    for (let count = 0; count < 1_000; count++) {
      leader.append();
      leader.wait(300);
    }
    expect(leader.heartbeats).to.be.at.most(16);
  });

  it("are rarely delayed for a client that waits at the follower before it appends again", () => {
    const leader = new Leader();
    for (let count = 0; count < 2_000; count++) {
      leader.append();
      leader.waitForFollower();
      leader.wait(300);
    }
    expect(leader.delays.filter((delay) => delay > 0).length).to.be.within(1, 10);
  });
});
