import { expect } from "chai";
import { parseStart, type StartRequest } from "#cli/start/start-options";

describe("the options of quorumlog start", () => {
  const flagsOf = (...args: readonly string[]): StartRequest["flags"] => {
    const parsed = parseStart(args);
    if (typeof parsed === "number") throw new Error(`refused with ${parsed}`);
    return parsed.flags;
  };

  it("a boolean flag needs no value, even before other flags", () => {
    expect(flagsOf("--readonly")).to.deep.equal({ readOnly: "true" });
    expect(flagsOf("--readonly", "--self-id", "n1")).to.deep.equal({ readOnly: "true", dLegerSelfId: "n1" });
    expect(flagsOf("--config", "n1.conf", "--readonly")).to.deep.equal({ readOnly: "true" });
  });

  it("a boolean flag may be given a value", () => {
    expect(flagsOf("--readonly", "true")).to.deep.equal({ readOnly: "true" });
    expect(flagsOf("--readonly=false")).to.deep.equal({ readOnly: "false" });
    // Invalid values are reported by the configuration loader, which knows what is allowed.
    expect(flagsOf("--readonly", "perhaps")).to.deep.equal({ readOnly: "perhaps" });
  });

  it("a variable that names a node starts that node, as the flag does", () => {
    const single = (args: readonly string[], env: Record<string, string> = {}): boolean | number => {
      const parsed = parseStart(args, env);
      return typeof parsed === "number" ? parsed : parsed.single;
    };
    expect(single([])).to.equal(false);
    expect(single([], { QUORUMLOG_SELF_ID: "n1" })).to.equal(true);
    expect(single(["--self-id", "n1"])).to.equal(true);
    expect(single(["--config", "n1.conf"])).to.equal(true);
    expect(single(["--base-port", "50911"], { QUORUMLOG_SELF_ID: "n1" })).to.equal(64);
    // Each of the three nodes needs its own certificate.
    expect(single(["--tls-cert", "n1.pem"])).to.equal(64);
    expect(single(["--tls-cert", "n1.pem", "--self-id", "n1"])).to.equal(true);
  });
});
