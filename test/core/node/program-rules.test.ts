import { expect } from "chai";
import { groupId } from "#core/base/brand";
import { Node } from "#core/node/node";
import { Refusal } from "#core/program/json-outcome";
import { Program } from "#core/program/program";
import { simulatedLimits } from "#sim/models/log/core-node";
import { clusterOf, seededWorld } from "../../sim/support/unrestricted-cluster.ts";

const group = groupId("g0");

/** Edits the account before it refuses an overdraft. */
class Bank extends Program<number> {
  readonly accounts = this.map<{ balance: number }>("accounts");
  check = (input) => input;
  execute(amount) {
    const account = this.accounts.get("ada") ?? { balance: 0 };
    account.balance += amount;
    if (account.balance < 0) throw new Refusal("overdraft");
    this.accounts.set("ada", account);
  }
}

/** @param holds the `compatibleWith` of each node at its next start. */
function groupWith(holds: (string | undefined)[]) {
  const world = seededWorld(1);
  const running = [];
  const cluster = clusterOf(world, group, holds.length, ({ node: self, address, peers }, ports) => {
    const at = peers.findIndex(({ node }) => node === self);
    const bank = new Bank();
    const groups = [{ group, peers, directory: group, forceBootstrap: false, application: bank }];
    const config = { self, processId: 0, listen: address, groups, readOnly: false, limits: simulatedLimits };
    const node = new Node({ ...config, compatibleWith: holds[at] }, ports);
    running[at] = { group: node.groups.get(group), bank };
    return node;
  });
  const run = (seconds: number) => world.scheduler.run(world.scheduler.now + seconds * 1_000_000);
  for (const node of cluster.nodes) cluster.start(node);
  run(5);
  return {
    /** @returns the balance on each node. */
    apply(...amounts: number[]) {
      const leader = running.find((one) => one.group.status().role === "leader");
      const bodies = amounts.map((amount) => new TextEncoder().encode(String(amount)));
      leader.group.append({ session: 0, firstSequence: 0, bodies }, (error) =>
        expect(error).to.equal(undefined),
      );
      run(1);
      return running.map(({ bank }) => bank.accounts.get("ada").balance);
    },
    restart(at: number) {
      cluster.crash(cluster.nodes[at], "kill");
      cluster.start(cluster.nodes[at]);
      run(5);
    },
  };
}

describe("the rules of a program", () => {
  it("are the current ones from the first command of a new log", () => {
    expect(groupWith([undefined, undefined, undefined]).apply(100, -500)).to.deep.equal([100, 100, 100]);
  });

  it("change once no member is held back, and stored commands replay as before", () => {
    const holds: (string | undefined)[] = [undefined, undefined, "0.5"];
    const { apply, restart } = groupWith(holds);
    expect(apply(100, -500)).to.deep.equal([-400, -400, -400]);
    holds[2] = undefined;
    restart(2);
    expect(apply(1_000, -5_000)).to.deep.equal([600, 600, 600]);
    for (const at of [0, 1, 2]) restart(at);
    expect(apply(1)).to.deep.equal([601, 601, 601]);
  });

  it("stay the current ones on a member whose hold returns after the switch", () => {
    const holds: (string | undefined)[] = [undefined, undefined, undefined];
    const { apply, restart } = groupWith(holds);
    apply(100);
    holds[2] = "0.5";
    restart(2);
    expect(apply(1, -500)).to.deep.equal([101, 101, 101]);
  });
});
