import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { expect } from "chai";
import { wideTable } from "#bench/wide/table";
import { needsLinux } from "../support/skip.ts";
import { projectRoot } from "../support/sources.ts";

const times = (...totals: number[]) =>
  totals.map((total) => ({ client: total / 4, servers: (3 * total) / 4 }));

describe("bench: wide", () => {
  it("shows medians, the range of the gains, and what grows faster than its input", () => {
    const sizes = [
      { count: 10, own: times(40, 400, 40), other: times(80, 400, 120) },
      { count: 100, own: times(80, 80, 80), other: times(80, 80, 80) },
    ];
    const lines = wideTable(
      [
        { name: "a", sizes },
        { name: "b", sizes: sizes.slice(0, 1) },
      ],
      true,
    ).split("\n");
    expect(lines.slice(2, 4)).to.deep.equal([
      "| a † | 10 | 10 + 30 | 20 + 60 | 2.00 (1.00-3.00) | 1.00 (1.00-1.00) |",
      "| b | 10 | 10 + 30 |  | 2.00 (1.00-3.00) |  |",
    ]);
  });

  it("measures the clients and the servers of two builds @slow", async function () {
    needsLinux(this, "the benchmark");
    this.timeout(120_000);
    const options = ["--only", "locks", "--match", ", one name", "--percent", "2", "--rounds", "1", "--json"];
    const args = [`${projectRoot}/dist/bench/main.js`, "wide", ...options, "--against", projectRoot];
    const { rows } = JSON.parse((await promisify(execFile)(process.execPath, args)).stdout);
    expect(rows.map(({ sizes }) => sizes.map(({ count }) => count))).to.deep.equal([[1, 10]]);
    const { own, other } = rows[0].sizes[1];
    for (const { client, servers } of [own[0], other[0]]) expect(Math.min(client, servers)).to.be.above(0);
  });
});
