import { expect } from "chai";
import * as fc from "fast-check";
import {
  coversAckQuorums,
  denialsToProveAbsence,
  positionInWriteSet,
  writeSet,
} from "#core/ledger/client/schedule";
import { utf8 } from "./support/golden.ts";
import { LedgerCluster, password } from "./support/ledger-cluster.ts";

/** Valid ensemble and quorum sizes. */
const quorums = fc
  .tuple(fc.integer({ min: 1, max: 5 }), fc.nat(), fc.nat())
  .map(([ensembleSize, write, ack]) => {
    const writeQuorumSize = 1 + (write % ensembleSize);
    return { ensembleSize, writeQuorumSize, ackQuorumSize: 1 + (ack % writeQuorumSize) };
  });

describe("distribution schedule", () => {
  it("assigns each entry a write quorum of distinct bookies, and each bookie its share", async () => {
    await fc.assert(
      fc.property(quorums, fc.maxSafeInteger(), (sizes, at) => {
        const first = Math.abs(at) % 1e12;
        const counts = new Array<number>(sizes.ensembleSize).fill(0);
        for (let entryId = first; entryId < first + sizes.ensembleSize; entryId++) {
          const set = writeSet(sizes, entryId);
          expect(new Set(set).size).equal(sizes.writeQuorumSize);
          for (const [place, index] of set.entries()) {
            expect(positionInWriteSet(sizes, entryId, index)).equal(place);
            counts[index] = (counts[index] ?? 0) + 1;
          }
        }
        expect(new Set(counts)).deep.equal(new Set([sizes.writeQuorumSize]));
      }),
    );
  });

  it("reports coverage only if no ack quorum is left out, and so intersects every acknowledged entry", async () => {
    const answers = fc.array(fc.boolean(), { minLength: 5, maxLength: 5 });
    await fc.assert(
      fc.property(quorums, answers, fc.nat({ max: 20 }), (sizes, answered, entryId) => {
        const outside = writeSet(sizes, entryId).filter((index) => answered[index] !== true);
        if (coversAckQuorums(sizes, answered)) expect(outside.length).lessThan(sizes.ackQuorumSize);
        expect(coversAckQuorums(sizes, [true, true, true, true, true])).equal(true);
        // This many denials and an ack quorum cannot both fit into one write set.
        expect(denialsToProveAbsence(sizes) + sizes.ackQuorumSize).equal(sizes.writeQuorumSize + 1);
      }),
    );
  });
});

interface Fault {
  readonly afterMs: number;
  readonly bookie: number;
  readonly what: "kill" | "power" | "restart" | "recover";
}

const faults = fc.array(
  fc.record({
    afterMs: fc.integer({ min: 0, max: 30 }),
    bookie: fc.nat({ max: 4 }),
    what: fc.constantFrom<Fault["what"]>("kill", "power", "restart", "restart", "recover"),
  }),
  { maxLength: 8 },
);

describe("ledger recovery under faults", function () {
  this.timeout(120_000);
  it("never loses an acknowledged entry @slow", async () => {
    let kept = 0;
    await fc.assert(
      fc.property(quorums, faults, fc.nat({ max: 1_000 }), (sizes, plan, seed) => {
        const cluster = new LedgerCluster(5, seed, { "network.reset": 0.01, "network.slow": 0.1 });
        const writer = cluster.create(cluster.client({ addTimeout: 500_000, readTimeout: 500_000 }), sizes);
        const acknowledged: number[] = [];
        const pace = cluster.world.clock(cluster.machine("pace"));
        let appended = 0;
        // The writer appends continuously, even during recoveries, until it is fenced or loses its bookies.
        const append = (): void => {
          for (let i = 0; i < 3; i++) {
            try {
              writer.append(utf8(`e${appended}`), (error, id) => {
                if (error === undefined) acknowledged.push(id);
              });
            } catch {
              return;
            }
            appended += 1;
          }
          if (appended < 120) pace.at(pace.monotonic() + 2_000, append);
        };
        append();
        let lastError: unknown;
        const open = (): boolean => {
          const client = cluster.client({ readTimeout: 500_000, addTimeout: 500_000 });
          try {
            cluster.call((done) => client.open(writer.ledgerId, { password, recover: true }, done));
            return true;
          } catch (error) {
            expect(error).property("retry", "later");
            lastError = error;
            return false;
          }
        };
        for (const { afterMs, bookie, what } of plan) {
          cluster.pass(afterMs * 1_000);
          const hit = cluster.bookies[bookie];
          if (what === "recover") open();
          else if (what === "restart" && hit?.machine.up === false) hit.restart();
          else if (what !== "restart" && hit?.machine.up === true) hit.crash(what);
        }
        for (const bookie of cluster.bookies) if (!bookie.machine.up) bookie.restart();
        for (let attempts = 1; !open(); attempts++) {
          expect(attempts, `the recovery keeps failing: ${lastError}`).below(60);
          cluster.pass(1_000_000);
        }
        cluster.calm();

        const closed = cluster.stored(writer);
        expect(closed.state).equal("CLOSED");
        expect(closed.lastEntryId).least(Math.max(-1, ...acknowledged));
        const client = cluster.client();
        const reader = cluster.open(client, writer.ledgerId);
        const read = cluster.texts(client, reader);
        expect(read).deep.equal(Array.from({ length: closed.lastEntryId + 1 }, (_, i) => `e${i}`));
        expect(closed.length).equal(read.join("").length);
        expect(acknowledged).deep.equal(acknowledged.map((_, at) => at));
        kept += acknowledged.length;
      }),
      // With an ack quorum of 1, every bookie must respond despite the resets.
      { numRuns: 30, examples: [[{ ensembleSize: 3, writeQuorumSize: 3, ackQuorumSize: 1 }, [], 517]] },
    );
    expect(kept, "entries that were acknowledged in all runs").greaterThan(100);
  });
});
