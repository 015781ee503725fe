import * as fs from "node:fs";
import * as path from "node:path";
import { expect } from "chai";
import { runTransfers, transferFiles } from "#bench/simulate/transfers";
import { codeBlocks, expectExcerpt } from "../simulate/support/manuals.ts";
import { needsPostgres } from "../simulate/support/postgres.ts";
import { isFull } from "../simulate/support/scale.js";
import { projectRoot } from "../support/sources.ts";

describe("the PostgreSQL tutorial @slow", function () {
  this.timeout(300_000);
  needsPostgres();
  const blocks = (language) => codeBlocks("docs/simulate/tutorial.md", language);

  it("shows the files of the example", () => {
    const read = (name) =>
      fs.readFileSync(path.join(projectRoot, "examples/simulate/transfers", name), "utf8");
    expect(blocks("(?:sql|js)")).to.deep.equal(transferFiles.map(read));
  });

  it("finds the lost update, as it shows", async () =>
    expectExcerpt(await runTransfers(0, 20), blocks("text")[0]));

  it("then finds the repeated payment", async () =>
    expectExcerpt(await runTransfers(1, 20), blocks("text")[1]));

  it("passes once both are fixed", async () => {
    expect(await runTransfers(3, isFull ? 20 : 1)).to.match(/ pass 1\b/);
  });
});
