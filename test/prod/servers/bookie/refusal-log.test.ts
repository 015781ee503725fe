import { expect } from "chai";
import { logRefusals } from "#prod/servers/bookie/refusal-log";

describe("a bookie's log of refusals", () => {
  it("has one line for a repeated refusal, and none for routine ones", () => {
    const lines: string[] = [];
    const refused = logRefusals({ warn: (line) => lines.push(line) });
    for (let n = 0; n < 100; n++) {
      refused("add", "EBADREQ", `ledger ${n}: too large`);
      refused("read", "ENOENTRY");
    }
    refused("read", "EIO");
    expect(lines).to.deep.equal([
      "Refused a request (add, EBADREQ): ledger 0: too large",
      "Refused a request (read, EIO)",
    ]);
  });
});
