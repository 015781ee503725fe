import { expect } from "chai";
import { groupId, nodeId } from "#core/base/brand";
import type { Intake, Standing } from "#core/io/trace";
import { groupStatus, type StatusParts } from "#core/node/status";

describe("status of a group", () => {
  const reported = (intake: Intake | undefined, state: Standing = "member") => {
    const view = intake && { role: "follower", term: 1, leader: "", commitIndex: 3, lastIndex: 3, intake };
    const status = groupStatus({
      node: nodeId("n0"),
      processId: 0,
      group: groupId("g"),
      voters: [nodeId("n0")],
      state,
      reason: "",
      waitingFor: [],
      cluster: "",
      directoryId: "",
      view: view as StatusParts["view"],
      appliedIndex: 3,
      pendingAppends: 0,
      pendingReads: 0,
      waitingTails: 0,
      sessions: 0,
    });
    return { readOnly: status.readOnly, intake: status.intake, standing: status.standing };
  };

  it("reports a node as read-only if an operator set it, but not for a full or failed disk", () => {
    expect(reported("open")).to.include({ readOnly: false, intake: "open" });
    expect(reported("read-only")).to.include({ readOnly: true, intake: "read-only" });
    expect(reported("full")).to.include({ readOnly: false, intake: "full" });
    expect(reported("open", "failed")).to.include({ readOnly: false, intake: "open", standing: "failed" });
    expect(reported(undefined)).to.include({ readOnly: false, intake: "open" });
  });

  it("suggests what to do about a node that was removed, or may have been while it was down", () => {
    const reasonOf = (members: readonly string[], outdated: boolean, leader = ""): string => {
      const view = { leader, members: members.map((node) => ({ node })) } as unknown as StatusParts["view"];
      const parts = {
        node: nodeId("n1"),
        group: groupId("g"),
        state: "wiped",
        reason: "usual",
        view,
        outdated,
      };
      return groupStatus(parts as unknown as StatusParts).reason;
    };
    expect(reasonOf(["n0", "n2"], false)).to.match(
      /this node was removed from group \w+: .*log add n1=HOST:PORT/,
    );
    expect(reasonOf(["n0", "n1"], true)).to.match(
      /if quorumlog log members does not show n1, it was removed/,
    );
    expect(reasonOf(["n0", "n1"], true, "n0")).to.equal("usual");
    expect(reasonOf(["n0", "n1"], false)).to.equal("usual");
  });
});
