import { expect } from "chai";
import { runSteps } from "#core/base/task";
import { kibibyte, millisecond, second } from "#core/base/units";
import { textOf } from "#core/jobs/client/reply";
import { CallTexts } from "#core/jobs/format/command";
import { JobStore } from "#core/jobs/job-store";
import { JobSession, jobsGroup } from "#sim/models/jobs/job-session";
import { coreNode, simulatedLimits } from "#sim/models/log/core-node";
import { clusterOf, seededWorld } from "../../sim/support/unrestricted-cluster.ts";

/** Production's segments, outcome cache and events, and a disk of 1 GiB, each about 128 times smaller. */
const limits = { ...simulatedLimits, segmentBytes: 512 * kibibyte };
const createStore = () => Object.assign(new JobStore(), { keptOutcomesMax: 1_024 });
const capacityBytes = 8_192 * kibibyte;

/** Fills small disks with jobs and drains them, three times over. @returns how many jobs fitted each time. */
function fillAndDrain(nodes: number, dataChars: number, keepsOneIn = Number.POSITIVE_INFINITY): number[] {
  const world = seededWorld(1, { "disk.capacityBytes": capacityBytes });
  const cluster = clusterOf(world, jobsGroup, nodes, (spec, ports) =>
    coreNode(spec, ports, createStore, limits),
  );
  for (const node of cluster.nodes) cluster.start(node);
  const session = new JobSession(cluster.client(), {
    peers: cluster.addressesIn(jobsGroup),
    timeout: 10 * second,
  });
  const data = "x".repeat(dataChars);
  const counts: number[] = [];

  function* fill() {
    for (let added = 0; ; added++) {
      const texts = new CallTexts();
      const delay = added % keepsOneIn === 1 && keepsOneIn < Number.POSITIVE_INFINITY ? 2 ** 40 : undefined;
      const job = { name: "", data: texts.of(data), opts: "", timestamp: 0, delay };
      const { result } = yield* session.write("add", "q", job, texts);
      if (typeof result === "number") continue;
      expect(result).to.deep.equal({ denied: "disk-full" });
      return added;
    }
  }
  function* drain() {
    const next = { token: "t", lockMs: 60_000 };
    let { result: taken, texts } = yield* session.write("take", "q", next);
    while (taken.job !== undefined) {
      expect(textOf(texts, taken.job.data)).to.equal(data);
      const call = { id: taken.job.id, token: "t", state: "completed", keep: { count: 0 }, next };
      const answer = yield* session.write("finish", "q", call);
      [taken, texts] = [answer.result.next, answer.texts];
    }
    expect((yield* session.read("counts", "q", { states: ["waiting", "active"] })).result).to.deep.equal([
      0, 0,
    ]);
  }
  function* rounds() {
    yield* session.write("setSettings", "q", { settings: [["opts.maxLenEvents", "0"]] });
    while (counts.length < 3) {
      const added = yield* fill();
      yield* drain();
      yield* session.pause(35 * second);
      counts.push(added);
    }
  }
  runSteps(rounds());
  while (counts.length < 3 && world.scheduler.now < 600 * second)
    world.scheduler.run(world.scheduler.now + 100 * millisecond);
  return counts;
}

describe("jobs on a disk that fills up", function () {
  this.timeout(120_000);

  for (const [nodes, dataChars, keepsOneIn] of [
    [3, 30_000],
    [1, 1_000],
    [1, 100],
    [1, 30_000, 20],
  ])
    it(`are refused while a worker drains them, and then accepted again: ${nodes} nodes, ${dataChars} bytes${keepsOneIn ? ", some delayed" : ""} @slow`, () => {
      const counts = fillAndDrain(nodes, dataChars, keepsOneIn);
      expect(counts).to.have.length(3);
      // Only the first round begins without snapshots and without the last segments of an earlier one.
      for (const count of counts) expect(count).to.be.above(counts[0] / 3);
    });
});
