import { expect } from "chai";
import { second } from "#core/base/units";
import { TaskHealth } from "#core/io/task-health";
import { group, TrimmedGroup } from "../trimmed-group.ts";

const year = 365 * 86_400 * second;

/** A group with a snapshot, and a wall clock error for each node. */
function aging(nodes: number, ageSeconds: number) {
  const errors = new Map<string, number>();
  const tasks = new Map<string, TaskHealth>();
  const keeping = { ageMax: ageSeconds * second, snapshotBytes: 2_000, interval: second / 4 };
  const trimmed = new TrimmedGroup(
    1,
    nodes,
    () => keeping,
    (node, { clock }) => {
      tasks.set(node, new TaskHealth());
      const wall = () => clock.wall() + (errors.get(node) ?? 0);
      const at = (deadline, fire) => clock.at(deadline, fire);
      return {
        ports: {
          tasks: tasks.get(node),
          clock: { monotonic: () => clock.monotonic(), wall, at, soon: (fire) => clock.soon(fire) },
        },
      };
    },
  );
  const { cluster } = trimmed;
  trimmed.append(10);
  trimmed.run(3);
  const restart = (node, error = 0): void => {
    cluster.crash(node, "kill");
    errors.set(node, error);
    cluster.start(node);
  };
  const lead = (node): void => {
    trimmed.run(3);
    const { leader } = trimmed.groupOf(node);
    if (leader !== node) trimmed.groupOf(leader).transfer(node, () => undefined);
    trimmed.run(4);
    expect(trimmed.groupOf(node).leader).to.equal(node);
  };
  const hasExpired = () => cluster.nodes.some((node) => trimmed.groupOf(node).history.firstIndex > 0);
  return { trimmed, nodes: cluster.nodes, errors, tasks, restart, lead, hasExpired };
}

describe("retention by age", function () {
  this.timeout(30_000);

  it("ignores a leader that starts with its clock ahead, and reports that clock until it is corrected", () => {
    const { trimmed, nodes, errors, tasks, restart, lead, hasExpired } = aging(3, 3_600);
    restart(nodes[2], year);
    lead(nodes[2]);
    expect(hasExpired()).to.equal(false);
    const disagreeing = () => nodes.map((node) => [...tasks.get(node).clocks.disagreeing.keys()].sort());
    expect(disagreeing()).to.deep.equal([[nodes[2]], [nodes[2]], [nodes[0], nodes[1]]]);
    errors.clear();
    trimmed.run(4);
    expect(disagreeing()).to.deep.equal([[], [], []]);
    restart(nodes[1], year);
    lead(nodes[1]);
    expect(hasExpired(), "after the same accident on another node").to.equal(false);
  });

  it("counts downtime that a majority of the clocks shows", () => {
    const { trimmed, nodes, restart, hasExpired } = aging(3, 3_600);
    for (const node of nodes.slice(1)) restart(node, year);
    trimmed.run(8);
    expect(hasExpired()).to.equal(true);
  });

  it("does not count a jump of all clocks while the nodes run", () => {
    const { trimmed, nodes, errors, hasExpired } = aging(3, 3_600);
    for (const node of nodes) errors.set(node, year);
    trimmed.run(8);
    expect(hasExpired()).to.equal(false);
  });

  it("adds up the age that a single node observes across crashes, whatever its clock shows", () => {
    const { trimmed, nodes, restart, hasExpired } = aging(1, 30);
    const expired = [year, -year, 0, year, 0, -year, year, 0].map((error) => {
      restart(nodes[0], error);
      trimmed.run(5);
      return hasExpired();
    });
    expect(expired.slice(0, 5)).not.to.include(true);
    expect(expired.at(-1)).to.equal(true);
    expect(trimmed.cluster.diskOf(nodes[0]).tree.list(group)).to.include("ages");
  });
});
