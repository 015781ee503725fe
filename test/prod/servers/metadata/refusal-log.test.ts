import { expect } from "chai";
import { pino } from "pino";
import { RefusalLog } from "#prod/servers/metadata/refusal-log";

describe("RefusalLog", () => {
  it("counts failed logins, and logs those of one address although another is failing too", () => {
    const lines: { refusal: string; host: string }[] = [];
    const log = new RefusalLog(pino({}, { write: (line) => void lines.push(JSON.parse(line)) }));
    for (const host of ["10.0.0.1", "10.0.0.2"]) log.unauthenticated(host, "its password is wrong");
    expect([...log.counts.entries()]).to.deep.equal([["authentication", 2]]);
    expect(lines.map(({ refusal, host }) => `${refusal} ${host}`)).to.deep.equal([
      "authentication 10.0.0.1",
      "authentication 10.0.0.2",
    ]);
  });
});
