import { pbkdf2Sync } from "node:crypto";
import { expect } from "chai";
import { inProject } from "../simulate/support/project.ts";

/** The test picks ROUNDS so that this takes 0.2 s of CPU time. */
const slowModule =
  'process.getBuiltinModule("crypto").pbkdf2Sync("a", "b", Number(process.env.ROUNDS), 32, "sha256");';
const parts = Array.from({ length: 12 }, (_, n) => n);

describe("the modules of a simulated service @slow", () => {
  const { run, failing } = inProject({
    "node_modules/addon/index.js": 'exports.name = ""; throw new Error("native");',
    "node_modules/twin/index.js": 'exports.name = "twin";',
    "node_modules/user/index.js": 'module.exports = require("addon");',
    "stub.cjs": 'exports.name = "stub";',
    "names.mjs":
      'import { name } from "addon"; import user from "user"; export default () => [name, user.name];',
    ...Object.fromEntries(
      parts.flatMap((n) => ["cjs", "mjs"].map((type) => [`part${n}.${type}`, slowModule])),
    ),
    "all.cjs": parts.map((n) => `require("./part${n}.cjs");`).join(""),
    "all.mjs": parts.map((n) => `import "./part${n}.mjs";`).join(""),
    "again.cjs": 'for (;;) { require("./stub.cjs"); delete require.cache[require.resolve("./stub.cjs")]; }',
  });

  it("are replaced by `alias`, for import and for require in a package", async () => {
    for (const [target, name] of [
      ["twin", "twin"],
      ["./stub.cjs", "stub"],
    ]) {
      const { runs } = await run({ client: "names.mjs", alias: { addon: target } });
      expect(runs[0].value).to.deep.equal([name, name]);
    }
    expect((await failing({ client: "names.mjs" })).message).to.include("native");
    const error = await run({ alias: { addon: "absent" } }).catch((thrown) => thrown);
    expect(error.message).to.include("npm install --save-dev absent");
  });

  it("may together load for longer than the watchdog allows, unless a loop loads one again", async () => {
    const before = process.cpuUsage();
    pbkdf2Sync("a", "b", 200_000, 32, "sha256");
    const env = { ROUNDS: Math.ceil((200_000 * 200_000) / process.cpuUsage(before).user) };
    for (const client of ["all.cjs", "all.mjs"]) await run({ client, env, watchdogSeconds: 1.5 });
    expect((await failing({ client: "again.cjs", watchdogSeconds: 1 })).kind).to.equal("hang");
  }).timeout(90_000);
});
