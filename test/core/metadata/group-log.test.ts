import { expect } from "chai";
import { groupId, nodeId } from "#core/base/brand";
import { LogError } from "#core/base/errors";
import { millisecond, second } from "#core/base/units";
import { clientConfig } from "#core/client/client-config";
import { EnsembleLog } from "#core/metadata/group-log";
import { calmSettings } from "#sim/faults/settings";
import { World } from "#sim/world/world";
import { FakeClock, FakeNetwork, fakeRandom } from "../client/fake-world.ts";
import { addressOf, hintTo, refuse, ScriptedNode, soleLeader } from "../client/scripted-node.ts";

describe("the log of a metadata server", () => {
  const self = nodeId("n0");

  /** The log client never gets a response, so its entries stay in flight. */
  function setUp() {
    const world = new World({ seed: 1, settings: calmSettings() });
    const machine = world.process("m");
    world.begin(machine);
    const direct = new Map<number, (error?: Error) => void>();
    const failed: number[] = [];
    const group = {
      leader: self,
      refusal: undefined as Error | undefined,
      append({ bodies }, done) {
        if (this.refusal === undefined) direct.set(bodies[0][0], done);
        else done(this.refusal);
      },
    };
    const dialled: string[] = [];
    const network = world.networkPort(machine);
    const connect = network.connect.bind(network);
    network.connect = (address, ...rest) => {
      dialled.push(address);
      return connect(address, ...rest);
    };
    const log = new EnsembleLog({
      self,
      group: () => group,
      client: clientConfig({
        group: groupId("g"),
        peers: [0, 1, 2].map((n) => ({ node: nodeId(`n${n}`), address: `10.0.0.${n}:1` })),
        name: self,
      }),
      ports: {
        clock: world.clock(machine),
        network,
        random: world.randomPort(machine),
      },
      timeout: 1_000_000,
    });
    const append = (id: number) => log.append(Uint8Array.of(id), () => failed.push(id));
    return { world, group, direct, failed, dialled, append };
  }

  it("appends directly on the leader, and fails the entries that are in flight when it steps down", () => {
    const { direct, failed, append } = setUp();
    append(1);
    append(2);
    direct.get(1)();
    direct.get(2)(new LogError("outcome-unknown", "leadership was lost"));
    expect(failed).to.deep.equal([2]);
  });

  it("passes a refused entry to the log client, and does not overtake it", () => {
    const { group, direct, failed, append } = setUp();
    group.refusal = new LogError("leader-transferring", "leadership is being transferred");
    append(1);
    group.refusal = undefined;
    append(2);
    expect([...direct.keys(), ...failed]).to.deep.equal([]);
  });

  for (const leader of [1, 2])
    it(`connects first to the leader that its node follows, n${leader}, because another member may hang`, () => {
      const { world, group, dialled, append } = setUp();
      group.leader = nodeId(`n${leader}`);
      append(1);
      world.scheduler.run(1_000);
      expect(dialled[0]).to.equal(`10.0.0.${leader}:1`);
    });

  it("does not overtake the entries that it sent as a follower", () => {
    const { group, direct, append } = setUp();
    group.leader = nodeId("n1");
    append(1);
    group.leader = self;
    append(2);
    expect(direct.size).to.equal(0);
  });

  it("sends every entry once and in order when far more are waiting than the log client accepts", () => {
    const clock = new FakeClock();
    const network = new FakeNetwork(clock);
    const leader = new ScriptedNode(network, "n1", soleLeader());
    const log = new EnsembleLog({
      self,
      group: () => ({ leader: leader.id }),
      client: clientConfig({
        group: groupId("g0"),
        peers: [{ node: leader.id, address: addressOf(leader.id) }],
        pendingAppendsMax: 4,
      }),
      ports: { clock, network, random: fakeRandom(1) },
      timeout: second,
    });
    const ids = [...new Array(20).keys()];
    const failed: number[] = [];
    for (const id of ids) log.append(Uint8Array.of(id), () => failed.push(id));
    clock.run(second);
    expect(leader.appends[0].bodies, "the client's limit was reached").to.have.length(4);
    expect(leader.appends.flatMap(({ bodies }) => bodies.map(([id]) => id))).to.deep.equal(ids);
    expect(failed).to.deep.equal([]);
  });

  describe("when its log client is connecting to a leader that has lost power", () => {
    function setUpStalled() {
      const clock = new FakeClock();
      const network = new FakeNetwork(clock);
      const nodes = ["n0", "n1", "n2"].map((id) => new ScriptedNode(network, id, soleLeader()));
      network.silent.add(addressOf("n1"));
      const group = { leader: nodeId("n1") };
      const log = new EnsembleLog({
        self,
        group: () => group,
        client: clientConfig({
          group: groupId("g0"),
          peers: nodes.map(({ id }) => ({ node: id, address: addressOf(id) })),
        }),
        ports: { clock, network, random: fakeRandom(1) },
        timeout: 4 * second,
      });
      for (const id of [1, 2]) log.append(Uint8Array.of(id), () => expect.fail(`entry ${id} failed`));
      clock.run(250 * millisecond);
      expect(network.dialled).to.deep.equal([addressOf("n1")]);
      const received = (n: number) => nodes[n].appends.flatMap(({ bodies }) => bodies.map(([id]) => id));
      return { clock, nodes, group, log, received };
    }

    for (const [successor, who] of [
      [0, "its own node"],
      [2, "another node"],
    ] as const)
      it(`does not wait for the connection to time out once ${who} leads`, () => {
        const { clock, nodes, group, received } = setUpStalled();
        group.leader = nodes[successor].id;
        clock.run(200 * millisecond);
        expect(received(successor)).to.deep.equal([1, 2]);
      });

    it("returns to the new leader after an outdated redirect", () => {
      const { clock, nodes, group, received } = setUpStalled();
      nodes[2].script = (...request) => {
        nodes[2].script = soleLeader();
        return refuse("not-leader", hintTo("n1"))(...request);
      };
      group.leader = nodes[2].id;
      clock.run(300 * millisecond);
      expect(received(2)).to.deep.equal([1, 2]);
    });
  });
});
