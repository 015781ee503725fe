import { expect } from "chai";
import { codeLines } from "#check/document-code";
import { moduleInputs, observedInputs } from "#check/inputs";
import { mutantSample, Plan } from "#check/plan";
import { takeNext } from "#check/schedule";
import { decide, newPass } from "#check/selection";
import { Tree } from "#check/tree";
import { projectRoot, sourcesUnder } from "../../support/sources.ts";

const edit = (tree: Tree, files: Record<string, string | undefined>): Tree =>
  tree.with(
    Object.entries(files).map(([path, text]) => [path, text === undefined ? text : Buffer.from(text)]),
  );

const mutant = (name: string, file: string): string =>
  JSON.stringify({ name, file, find: "1", replace: "2", breaks: "", source: "", scenario: "log" });

const base = edit(new Tree(new Map()), {
  "package.json": JSON.stringify({ imports: { "#core/*": { "quorumlog-source": "./src/core/*.ts" } } }),
  "package-lock.json": "{}",
  "bin/tool": "exit 0",
  "docs/A.md": "Run `npm start`.",
  "src/core/raft.ts": "export const term = 1;",
  "src/core/log.ts": 'import "./raft.ts"; import type { B } from "./broker.ts";',
  "src/core/broker.ts": 'await import("./raft.ts");',
  "scenarios/log.ts": 'import "#core/log";',
  "scenarios/broker.ts": 'import "#core/broker";',
  "test/log.test.ts": 'import "#core/log";',
  "test/broker.test.ts": 'import "#core/broker"; it("x @slow");',
  "test/guest/a.test.ts": "",
  "test/simulate/a.test.ts": "",
  "test/backends/a.test.ts": "",
  "test/interop/a.test.ts": 'it("x @slow");',
  "test/e2e/docs.test.ts": 'import "node:child_process";',
  "test/mutants/of-log.json": mutant("of-log", "src/core/log.ts"),
});
const counts = { passed: 1, failed: 0, skipped: [] };
const steps = (tree: Tree, level = "change") =>
  new Plan({ root: projectRoot, tree, isCommitted: true }, level).steps();

describe("the inputs of a check", () => {
  const differ = (view: string, a: string, b: string): boolean =>
    edit(base, { x: a }).fingerprint(`${view}:x`) !== edit(base, { x: b }).fingerprint(`${view}:x`);

  it("ignore the comments, layout and types of a module, and nothing else", () => {
    expect(differ("code", "let a = f(1);", "/** A. */\nlet a: A = f(\n  1, // one\n);")).to.equal(false);
    for (const [a, b] of [
      ['"// a"', '"// b"'],
      ["`a  b`", "`a b`"],
      ["/a/", "/b/"],
      ["1n", "2n"],
      ["x = { start: 1 }", "x = { start: 2 }"],
      ["() => { return 1 }", "() => { return\n1 }"],
      ["class A { b: B }", "class A { declare b: B }"],
      ['import { type A } from "./a.ts"', 'import type { A } from "./a.ts"'],
      ["not valid (", "not valid ["],
    ])
      expect(differ("code", a, b), a).to.equal(true);
    expect(differ("typed", "let a: A;", "let a: A; // b")).to.equal(false);
    expect(differ("typed", "let a: A;", "let a: B;")).to.equal(true);
  });

  it("ignore the prose of a document, but keep its line numbers", () => {
    const text = "Run `npm start`.\nThen:\n```sh\nls\n```";
    expect(codeLines(text)).to.deep.equal(["`npm start`", undefined, "```sh", "ls", "```"]);
    expect(differ("commands", text, `# Title\n\nNow: ${text}`)).to.equal(false);
    for (const word of ["start", "ls"])
      expect(differ("commands", text, text.replace(word, "test"))).to.equal(true);
  });

  it("follow imports, except those of types", () => {
    const modules = ["code:test/log.test.ts", "code:src/core/log.ts", "code:src/core/raft.ts"];
    expect(moduleInputs(base, ["test/log.test.ts"])).to.deep.equal(modules);
  });

  it("are parsed once, however many tests import them", () => {
    let parsed = 0;
    const tree = new Tree(new Map([["a.ts", Buffer.from("")]]), (_, compute) => {
      parsed += 1;
      return compute();
    });
    for (let n = 0; n < 3; n++) tree.closure(["a.ts"]);
    expect(parsed).to.equal(1);
  });

  it("include the sources of compiled files, and whatever an untraced program may read", () => {
    const observed = (access, target) => observedInputs(base, [[access, target]], []);
    expect(observed("read", "dist/core/log.js")).to.deep.equal(["code:src/core/log.ts"]);
    expect(observed("inspect", "src/core/log.ts")).to.deep.equal(["text:src/core/log.ts"]);
    expect(observed("copy", "dist")).to.include.members(["names:src", "code:src/core/broker.ts"]);
    expect(observed("spawn", "/bin/bash")).to.include("text:bin/tool");
    expect(observed("spawn", "tsc")).to.include("typed:src/core/log.ts");
  });

  it("include a suite's other files only for the tests of that suite", () => {
    const tree = edit(base, { "test/interop/A.java": "" });
    const ofShell = (test: string) => observedInputs(tree, [["spawn", "sh"]], [`code:${test}`]);
    expect(ofShell("test/interop/a.test.ts")).to.include("text:test/interop/A.java");
    expect(ofShell("test/e2e/docs.test.ts")).to.not.include("text:test/interop/A.java");
  });
});

describe("the selection of a check", () => {
  function due(
    files: Record<string, string | undefined>,
    { hasPassed = true, level = "change" } = {},
  ): string[] {
    const passes = new Map(steps(base).map((step) => [step.name, [newPass(step, base, counts, [])]]));
    const tree = edit(base, files);
    return steps(tree, level)
      .filter(
        (step) => decide(step, hasPassed ? passes.get(step.name) : undefined, { tree, base }).type === "due",
      )
      .map(({ name }) => name);
  }
  const broker = ["quick:test/broker.test.ts", "slow:test/broker.test.ts", "scenario:broker"];

  it("has only the linter and the API guard for a comment", () => {
    expect(due({})).to.deep.equal([]);
    expect(due({ "src/core/raft.ts": "// Why.\nexport const term = 1;" })).to.deep.equal(["lint", "api"]);
  });

  it("has the steps that load a changed or deleted module, and the mutants of that module", () => {
    for (const text of ["", undefined])
      expect(due({ "src/core/broker.ts": text })).to.deep.equal(["lint", "api", ...broker]);
    const log = ["lint", "api", "quick:test/log.test.ts", "scenario:log"];
    expect(due({ "src/core/raft.ts": "" })).to.have.members([...log, ...broker]);
    expect(due({ "src/core/log.ts": "" })).to.have.members([...log, "mutant:of-log"]);
  });

  it("has every test for a changed lock file", () => {
    const names = steps(base).map(({ name }) => name);
    expect([...due({ "package-lock.json": "[]" }), "mutant:of-log"]).to.have.members(names);
  });

  it("compares with the base commit when the cache is empty", () => {
    const always = [
      "lint",
      "api",
      ...["broker", "guest/a", "log"].map((name) => `quick:test/${name}.test.ts`),
    ];
    const fresh = (files) => due(files, { hasPassed: false });
    expect(fresh({ "docs/A.md": "First run `npm start`." })).to.deep.equal(always);
    expect(fresh({ "docs/A.md": "Run `npm test`." })).to.deep.equal([...always, "e2e:docs/A.md"]);
    expect(fresh({ "src/core/broker.ts": "" })).to.have.members([
      ...always,
      ...broker.slice(1),
      "e2e:docs/A.md",
    ]);
  });

  it("trusts no commit with --all, and adds the rest with --release", () => {
    const [all, release] = ["all", "release"].map((level) => due({}, { hasPassed: false, level }));
    expect(all).to.include.members(["package", "e2e:docs/A.md", "interop:test/interop/a.test.ts", ...broker]);
    expect(all).to.include("simulate:test/guest/a.test.ts");
    expect(all.filter((name) => name.includes("test/simulate/"))).to.have.length(1);
    const added = release.filter((name) => !all.includes(name)).map((name) => name.replace(/:.*/, ""));
    expect([...new Set(added)]).to.have.members(["interop-slow", "backends"]);
    expect(release).to.not.include("mutant:of-log");
    expect(due({ "src/core/log.ts": "" }, { hasPassed: false, level: "release" })).to.include(
      "mutant:of-log",
    );
  });

  it("has soak tests only for a release", () => {
    const files = ["fuzz", "restart", "cluster-upgrade"].map((name) => [`test/soak/${name}.ts`, ""]);
    const tree = edit(base, Object.fromEntries(files));
    const soaks = (level: string): string[] =>
      steps(tree, level).flatMap(({ action }) => (action.type === "soak" ? action.args.join(" ") : []));
    expect(soaks("all")).to.deep.equal([]);
    expect(soaks("release")).to.include.members(["fuzz --short", "restart", "cluster-upgrade"]);
  });

  it("repeats a step that failed, or that passed on another version of Node.js", () => {
    const step = steps(base).find(({ name }) => name === "scenario:log");
    const other = { ...step, context: step.context.replace(process.version, "v18.0.0") };
    for (const passes of [[], [newPass(other, base, counts, [])]])
      expect(decide(step, passes, { tree: base, base }).type).to.equal("due");
  });

  it("samples mutants that exist", () => {
    const sampled = sourcesUnder("test/mutants", (name) => mutantSample.includes(name.replace(".json", "")));
    expect(sampled.map(({ path }) => path)).to.have.members(
      mutantSample.map((name) => `test/mutants/${name}.json`),
    );
  });

  it("runs one Java test at a time, only simulations in the background, and mutants together", () => {
    const step = (name, type) => ({ name, action: { type } });
    const queue = [
      step("interop:a", "test"),
      step("e2e:b", "test"),
      step("c", "mutant"),
      step("d", "mutant"),
    ];
    expect(takeNext([...queue], [], false)).to.deep.equal([queue[0]]);
    expect(takeNext([...queue], [step("interop-slow:e", "test")], false)).to.deep.equal([queue[1]]);
    expect(takeNext([...queue], [], true)).to.deep.equal(queue.slice(2));
  });
});
