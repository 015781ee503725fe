import { expect } from "chai";
import { groupId } from "#core/base/brand";
import { newAppend } from "#core/events/event-calls";
import { EventStore } from "#core/events/event-store";
import { Node } from "#core/node/node";
import { simulatedLimits } from "#sim/models/log/core-node";
import { clusterOf, seededWorld } from "../../sim/support/unrestricted-cluster.ts";

const group = groupId("g0");

describe("a lagging member of a log of events", () => {
  it("has every event after it has installed a snapshot @slow", () => {
    const world = seededWorld(1);
    const running = new Map();
    const cluster = clusterOf(world, group, 3, ({ node: self, address, peers }, ports) => {
      const application = new EventStore();
      // Retention makes the members write snapshots.
      const keeping = { bytesMax: 1_000, snapshotBytes: 1_000, interval: 100_000 };
      const groups = [
        {
          group,
          peers,
          directory: group,
          forceBootstrap: false,
          application,
          comparesPrograms: true,
          keeping,
        },
      ];
      const node = new Node(
        { self, processId: 0, listen: address, groups, readOnly: false, limits: simulatedLimits },
        ports,
      );
      running.set(self, node.groups.get(group));
      return node;
    });
    const run = (seconds: number) => world.scheduler.run(world.scheduler.now + seconds * 1_000_000);
    for (const node of cluster.nodes) cluster.start(node);
    run(5);
    const leader = running.get(running.get(cluster.nodes[0]).leader);
    const name = cluster.nodes.find((node) => node !== leader.leader);
    const lagging = running.get(name);

    const frame = lagging.frame;
    lagging.frame = (hello, type, reader) => type === "raft" || frame.call(lagging, hello, type, reader);
    const bodies = [...Array(40).keys()].map(
      (n) => newAppend("a", [n], { id: `${n}`, expectedVersion: n }).body,
    );
    for (const body of bodies) {
      leader.append({ session: 0, firstSequence: 0, bodies: [body] }, () => undefined);
      run(0.05);
    }
    // As a leader does that cannot read the entries.
    const { index } = leader.replica.opened.store.snapshots.all.at(-1).end;
    leader.replica.snapshotTransfer.provide(name, index);
    run(2);
    expect(lagging.status().appliedIndex).to.equal(index);
    lagging.frame = frame;
    run(10);
    cluster.crash(name, "power");
    cluster.start(name);
    run(5);

    const restarted = running.get(name);
    const { commits } = restarted.groupConfig.application.answerQuery({ stream: "a", afterVersion: 0 });
    const found = [];
    for (const commit of commits) {
      restarted.get(commit.index, false, (error, entry) => found.push(error ?? entry.body));
      run(0.1);
    }
    expect(found).to.deep.equal(bodies);
    expect(restarted.status().missing).to.deep.equal([]);
  });
});
