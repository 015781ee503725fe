import { expect } from "chai";
import { LogError } from "#core/base/errors";
import { second } from "#core/base/units";
import { proveCurrent } from "#core/node/source-proof";
import { StreamRig } from "../stream/stream-rig.ts";

describe("a node's proof that it is current", () => {
  /** @param status by the seconds that have passed. */
  function prove(readIndex, status) {
    const rig = new StreamRig(1, 0);
    const { clock } = rig.ports();
    const start = clock.monotonic();
    const group = {
      readIndex,
      status: () => ({ leader: "n0", durableIndex: 9, ...status((clock.monotonic() - start) / second) }),
    };
    return rig.run(proveCurrent(group, clock, 2 * second));
  }
  const confirms = (done) => done(undefined, 7);

  it("needs the read index to be on its disk", () => {
    const late = (seconds) => ({ durableIndex: seconds < 1 ? 6 : 7 });
    expect(prove(confirms, late)).to.deep.equal({ kind: "current", index: 7 });
    expect(prove(confirms, () => ({ durableIndex: 6 })).kind).to.equal("unproven");
  });

  it("outlasts an election, but not a read that never completes", () => {
    let failures = 3;
    const elects = (done) => (failures-- > 0 ? done(new LogError("not-leader", ""), -1) : confirms(done));
    expect(prove(elects, () => ({})).kind).to.equal("current");
    const hangs = () => undefined;
    expect(prove(hangs, () => ({})).why).to.contain("behind its leader");
    expect(prove(hangs, () => ({ outdated: true })).kind).to.equal("removed");
  });
});
