import { expect } from "chai";
import { faultText } from "#cli/log/log-fault";
import type { LogRequest } from "#cli/log/log-options";
import { nodeId } from "#core/base/brand";
import { LogError } from "#core/base/errors";

describe("the error messages of `quorumlog log`", () => {
  it("for a group without a leader, point to its nodes and to recovery if they are lost", () => {
    const common = { peers: "n0-a:1", group: "g", timeoutMs: 1, tls: undefined, json: false };
    const request: LogRequest = { ...common, command: "members" };
    for (const code of ["no-quorum", "not-leader"] as const) {
      const reported = faultText(
        request,
        new LogError("timeout", "late", { cause: new LogError(code, "why") }),
      );
      expect(reported, code).to.contain("`quorumlog log status`").and.contain("`quorumlog recover --help`");
    }
  });

  it("warn that an interrupted membership change may be in progress", () => {
    const common = { peers: "n0-a:1", group: "g", timeoutMs: 1, tls: undefined, json: false };
    const request: LogRequest = { ...common, command: "remove", node: nodeId("n1") };
    const reported = faultText(request, new LogError("cancelled", "cancelled"));
    expect(reported).to.contain("may be in progress").and.contain("`quorumlog log members`");
  });

  it("send no control characters from a server to a terminal, as text or as JSON", () => {
    const common = { peers: "n0-a:1", group: "g", timeoutMs: 1, tls: undefined, json: true };
    const request: LogRequest = { ...common, command: "status" };
    const reported = faultText(request, new LogError("not-authorised", "one\nt\u202ewo\u001b[31m"));
    expect(reported).to.match(/not-authorised\n {2}one\n {2}t\\u202ewo\\u001b\[31m\n {2}/);
    // biome-ignore lint/suspicious/noControlCharactersInRegex: these are what must not be there
    expect(reported).to.not.match(/[\u001b\u202e]/);
    const last = reported.trimEnd().split("\n").at(-1) ?? "";
    expect(JSON.parse(last)).to.deep.equal({
      error: { code: "not-authorised", retry: "never", message: "one\nt\u202ewo\u001b[31m" },
    });
  });
});
