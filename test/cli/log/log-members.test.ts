import { expect } from "chai";
import { faultExitCode } from "#cli/command/fault";
import { faultText } from "#cli/log/log-fault";
import { members } from "#cli/log/log-members";
import type { LogRequest } from "#cli/log/log-options";
import { nodeId } from "#core/base/brand";
import { LogError } from "#core/base/errors";
import type { LogClient, MemberStatus } from "#prod/index";

const member = (id: string, directory = id): MemberStatus => ({
  node: nodeId(id),
  address: `${id}:1`,
  directory,
  answers: id,
  lag: 0,
  reason: "",
});

/** The output of `log remove` when the leader refuses it. */
async function removal(node: string, seen: readonly MemberStatus[]): Promise<{ code: number; told: string }> {
  const common = { peers: "n0-a:1", group: "g", timeoutMs: 1, tls: undefined, json: false };
  const request = { ...common, command: "remove", node } satisfies LogRequest;
  const client = {
    members: async () => seen,
    removeMember: async () => {
      throw new LogError("no-quorum", "why not", { retry: "never" });
    },
  } as unknown as LogClient;
  const error = await members(client, request, new AbortController().signal).catch((thrown) => thrown);
  expect(error).to.be.instanceOf(LogError);
  return { code: faultExitCode(error), told: faultText(request, error) };
}

describe("quorumlog log remove", () => {
  it("lists the members and fails when given an unknown node", async () => {
    const { code, told: reported } = await removal("n7", [member("n0"), member("n1")]);
    expect(code).to.equal(1);
    expect(reported).to.contain("n7 is not a member of the group").and.contain("Available: n0, n1.");
  });

  it("suggests an alternative when a node cannot be removed", async () => {
    const alone = await removal("n0", [member("n0")]);
    expect(alone.told).to.contain("why not").and.contain("first add another node");
    const joining = await removal("n0", [member("n0"), member("n1", "")]);
    expect(joining.told).to.contain("Wait until another member is a voter");
    const down = await removal("n0", [member("n0"), member("n1"), member("n2")]);
    expect(down.told).to.contain("Start the nodes that do not respond");
    for (const { code, told: reported } of [alone, joining, down]) {
      expect(code).to.equal(1);
      expect(reported).to.contain("Nothing was changed.");
    }
  });
});
