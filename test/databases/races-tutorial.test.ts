import { spawnSync } from "node:child_process";
import * as fs from "node:fs";
import * as path from "node:path";
import { expect } from "chai";
import { codeBlocks, expectExcerpt } from "../simulate/support/manuals.ts";
import { needsPostgres } from "../simulate/support/postgres.ts";
import { createProject } from "../support/simulate-project.ts";
import { projectRoot } from "../support/sources.ts";

describe("the tutorial on races @slow", function () {
  this.timeout(120_000);
  needsPostgres();
  const blocks = (language) => codeBlocks("docs/simulate/races.md", language);
  const names = ["schema.sql", "shop.js", "shop.test.js"];
  const read = (name) => fs.readFileSync(path.join(projectRoot, "examples/simulate/shop", name), "utf8");

  function runShop(diffs: string[]) {
    const files = Object.fromEntries(names.map((name) => [name, read(name)]));
    for (const diff of diffs) {
      const side = (sign) => diff.replace(/^(.)(.*\n)/gm, (_, first, line) => (first === sign ? line : ""));
      files["shop.js"] = files["shop.js"].replace(side("-"), () => side("+"));
    }
    return runTest(files, "shop.test.js");
  }

  function runTest(files, test: string) {
    const cwd = createProject({ ...files, "package.json": '{ "type": "module" }' });
    fs.symlinkSync(path.join(projectRoot, "node_modules/pg"), path.join(cwd, "node_modules/pg"));
    const args = ["--test", "--test-reporter=spec", test];
    const result = spawnSync(process.execPath, args, { cwd, encoding: "utf8" });
    fs.rmSync(cwd, { recursive: true });
    return result;
  }

  it("shows the files of the example", () => {
    expect(blocks("(?:sql|js)")).to.deep.equal(names.map(read));
  });

  it("finds both races", () => {
    const { status, stdout } = runShop([]);
    expectExcerpt(stdout, blocks("text")[0]);
    expect(status).to.equal(1);
  });

  it("passes once they are fixed", () => {
    const { status, stdout } = runShop(blocks("diff"));
    expectExcerpt(stdout, blocks("text")[1]);
    expect(status).to.equal(0);
  });

  it("finds the race between a request and a job", () => {
    const page = "docs/simulate/races-background.md";
    const texts = codeBlocks(page, "(?:sql|js)");
    const files = ["schema.sql", "app.js", "worker.js", "jobs.test.js"].map((name, i) => [name, texts[i]]);
    const { status, stdout } = runTest(Object.fromEntries(files), "jobs.test.js");
    expectExcerpt(stdout, codeBlocks(page, "text")[0]);
    expect(status).to.equal(1);
  });
});
