import { spawn } from "node:child_process";
import { once } from "node:events";
import { text } from "node:stream/consumers";
import { expect } from "chai";
import { compiledProgram } from "#harness/project";
import { Program, Refusal } from "#prod/server-exports";
import { startCluster } from "#prod/testing/start-cluster";

class Positive extends Program<number> {
  check = (input) => input;
  execute(number) {
    if (number < 0) throw new Refusal("negative");
  }
}

describe("quorumlog log, with a program @slow", function () {
  this.timeout(120_000);
  let cluster: Awaited<ReturnType<typeof startCluster>>;
  before(async () => {
    cluster = await startCluster({ application: () => new Positive() });
  });
  after(() => cluster.close());

  async function log(args: string[], input = "") {
    const child = spawn(process.execPath, [
      compiledProgram("quorumlog"),
      "log",
      ...args,
      "--peers",
      cluster.peers,
    ]);
    child.stdin.end(input);
    const [stdout, stderr, [code]] = await Promise.all([
      text(child.stdout),
      text(child.stderr),
      once(child, "close"),
    ]);
    return { stdout, stderr, code };
  }

  it("exits with 1 for a refused command, and omits it from a tail", async () => {
    expect((await log(["append", "1"])).code).to.equal(0);
    const refused = await log(["append", "--data=-1"]);
    expect(refused.code).to.equal(1);
    expect(refused.stdout).to.include('{"refused":"negative"}');
    const many = await log(["append", "-", "--lines", "--json"], "2\n-2\n");
    expect([many.code, JSON.parse(many.stdout).refused]).to.deep.equal([1, 1]);
    expect(many.stderr).to.include("entry 2 of the input");

    const tail = async (...flags: string[]) =>
      (await log(["tail", "--json", ...flags])).stdout
        .trim()
        .split("\n")
        .map((line) => JSON.parse(line))
        .map(({ data, refused }) => (refused ? `refused ${data}` : data));
    expect(await tail()).to.deep.equal(["1", "2"]);
    expect(await tail("--last", "1")).to.deep.equal(["2"]);
    expect(await tail("--outcomes")).to.deep.equal(["1", "refused -1", "2", "refused -2"]);
    expect(await tail("--raw")).to.deep.equal(["1", "-1", "2", "-2"]);
  });

  it("deletes entries only after a confirmation", async () => {
    const { index } = JSON.parse((await log(["append", "3", "--json"])).stdout);
    const trim = ["trim", "--before", "1000"];
    for (const command of [trim, ["accept-loss", "1000", "--force"]]) {
      expect(await log(command, "n\n")).to.include({ code: 1, stdout: "" });
      const unanswered = await log(command);
      expect(unanswered.code).to.equal(64);
      expect(unanswered.stderr).to.include("--yes");
    }
    expect((await log(["get", String(index)])).stdout).to.equal("3");
    expect((await log(trim, "y\n")).code).to.equal(0);
    expect((await log(["get", String(index)])).code).to.equal(1);

    const behind = await log(["tail", "--from", String(index)]);
    expect(behind.code).to.equal(1);
    expect(behind.stderr).to.match(/the log begins at \d+/);
    expect(await log(["tail", "--last", "5"])).to.include({ code: 0, stdout: "" });
  });
});
