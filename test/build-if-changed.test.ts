import { spawnSync } from "node:child_process";
import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { expect } from "chai";
import { needsUnix } from "./support/skip.ts";
import { projectRoot } from "./support/sources.ts";

/** A stub build that records that it ran, and marks everything as built at that time. */
const build = `import * as fs from "node:fs";
const begun = new Date();
fs.writeFileSync("dist/.build/as-of", "");
fs.utimesSync("dist/.build/as-of", begun, begun);
console.log("built");`;

describe("a command in a working copy", () => {
  const root = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-copy-"));
  after(() => fs.rmSync(root, { recursive: true }));

  const place = (name: string): string => path.join(root, name);
  const call = (): string => {
    const { stdout, status } = spawnSync("sh", [place("scripts/build-if-changed.sh")], { encoding: "utf8" });
    expect(status).to.equal(0);
    return stdout;
  };

  it("checks what to build only after something has changed", function () {
    needsUnix(this, "sh");
    for (const folder of [
      "src/core",
      "scenarios",
      "tools",
      "bench",
      "test/soak",
      "examples",
      "scripts",
      "dist/.build",
    ])
      fs.mkdirSync(place(folder), { recursive: true });
    for (const file of ["package.json", "package-lock.json", "tsconfig.json", "tsconfig.base.json"])
      fs.writeFileSync(place(file), "{}");
    fs.copyFileSync(
      path.join(projectRoot, "scripts/build-if-changed.sh"),
      place("scripts/build-if-changed.sh"),
    );
    fs.writeFileSync(place("scripts/build.mjs"), build);
    fs.writeFileSync(place("src/core/a.ts"), "");
    const changes: readonly (readonly [what: string, change: () => void])[] = [
      ["nothing was built", () => undefined],
      ["a file was written", () => fs.writeFileSync(place("src/core/a.ts"), "1")],
      ["an older file took its place", () => fs.utimesSync(place("src/core/a.ts"), 1, 1)],
      ["a file was removed", () => fs.rmSync(place("src/core/a.ts"))],
      ["a setting of the compiler was removed", () => fs.rmSync(place("tsconfig.json"))],
      ["it is still missing", () => undefined],
    ];
    for (const [what, change] of changes) {
      change();
      expect(call(), what).to.equal("built\n");
      if (fs.existsSync(place("tsconfig.json"))) expect(call(), `after ${what}`).to.equal("");
    }
  });

  it("names the packages to install when the build fails", () => {
    for (const folder of ["scripts", "src/prod/proto"])
      fs.cpSync(path.join(projectRoot, folder), place(`pulled/${folder}`), { recursive: true });
    const files = {
      "package.json": JSON.stringify({ dependencies: { added: "1.0.0", raised: "2.0.0", same: "1.0.0" } }),
      "node_modules/raised/package.json": '{ "version": "1.0.0" }',
      "node_modules/same/package.json": '{ "version": "1.0.0" }',
      "node_modules/typescript/bin/tsc": "process.exit(2);",
    };
    for (const [name, text] of Object.entries(files)) {
      fs.mkdirSync(path.dirname(place(`pulled/${name}`)), { recursive: true });
      fs.writeFileSync(place(`pulled/${name}`), text);
    }
    const { status, stderr } = spawnSync(process.execPath, [place("pulled/scripts/build.mjs")], {
      encoding: "utf8",
    });
    expect(status).to.equal(2);
    expect(stderr).to.contain("node_modules: added, raised. Run `npm ci`.");
  });
});
