import { expect } from "chai";
import { groupId, nodeId } from "#core/base/brand";
import { emptyLogEnd, endOf, type LogEnd } from "#core/base/entry";
import { LogError } from "#core/base/errors";
import { Health } from "#core/node/health";
import type { NodePorts } from "#core/node/ports";
import type { HoleEnds } from "#core/storage/log-store";
import { makeEntries } from "#soak/storage/log-script";

const entries = makeEntries(emptyLogEnd, 1, [10, 10, 10, 10, 10, 10]);
const endAt = (index: number): LogEnd => endOf(entries[index] as (typeof entries)[number]);

/** The health of a node whose log has two corrupt ranges, 1..2 and 4. A peer has copies of the first only. */
class Patient {
  readonly health: Health;
  /** The indexes and terms that it reported to Raft. */
  readonly learned: [number, number][] = [];
  holes: HoleEnds[] = [
    { before: endAt(0), after: endAt(2) },
    { before: endAt(3), after: endAt(4) },
  ];
  private readonly timers: (() => void)[] = [];

  constructor() {
    const clock = {
      monotonic: () => 0,
      at: (_at: number, fire: () => void) => {
        this.timers.push(fire);
        return { cancel: () => undefined };
      },
    };
    this.health = new Health({
      node: nodeId("n0"),
      group: groupId("g"),
      ports: { clock, trace: { emit: () => undefined } } as unknown as NodePorts,
      repairInterval: 1,
      corruptIndexes: () =>
        this.holes.map(({ before, after }) => ({ first: before.index + 1, last: after.index })),
      active: () => true,
      participate: () => undefined,
      retryReads: () => undefined,
      learn: (records) => {
        for (const { index, term } of records) this.learned.push([index, term]);
      },
      repair: {
        group: groupId("g"),
        others: [nodeId("n1"), nodeId("n2")],
        bytesMax: 1_000,
        send: () => undefined,
        range: () => this.holes[0],
        repair: (_copies, _upTo, done) => {
          this.holes = this.holes.slice(1);
          done(undefined, true);
        },
      },
    });
    this.health.corruptionFound({ first: 1, last: 2 });
  }

  /** Advances time by one repair interval. */
  tick(): void {
    for (const fire of this.timers.splice(0)) fire();
  }
}

describe("the health of a node", () => {
  it("is not affected by a client's read of a corrupt record that the group has trimmed", () => {
    const patient = new Patient();
    patient.holes = [];
    patient.tick();
    patient.health.readFailed(2, new LogError("damaged", "records 1 to 2 cannot be read"), "");
    expect(patient.health.state).to.equal("member");
  });

  it("reports the exact terms of repaired records, previously only bounded, while other records are still corrupt", () => {
    const patient = new Patient();
    patient.tick();
    expect(patient.learned).to.deep.equal([]);
    patient.health.repair.received(endAt(0), entries.slice(1, 3));
    expect(patient.learned).to.deep.equal([
      [1, 1],
      [2, 1],
    ]);
    expect(patient.health.state).to.equal("damaged");
  });

  it("rejects reads of a log that differs from its leader's", () => {
    const { health } = new Patient();
    expect(health.refusal).to.equal(undefined);
    health.diverged(4);
    expect(health.refusal).to.deep.include({ code: "unavailable" });
    expect(health.refusal?.message).to.contain("differs from the leader's at 4");
  });
});
