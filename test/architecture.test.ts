import { expect } from "chai";
import {
  asyncViolations,
  chanceViolations,
  discardedErrorViolations,
  guestViolations,
  importViolations,
  metadataSyncViolations,
  replacementViolations,
  type Source,
  syntaxViolations,
} from "./support/source-rules.ts";
import { sourcesUnder } from "./support/sources.ts";

interface Injected {
  readonly path: string;
  readonly bad: string;
  readonly good?: string;
}

interface Rule {
  readonly sentence: string;
  readonly check: (source: Source) => string[];
  readonly planted: readonly Injected[];
}

const rules: readonly Rule[] = [
  {
    sentence: "imports follow the table of folders",
    check: importViolations,
    planted: [
      { path: "src/core/base/a.ts", bad: 'import "../io/clock.ts";', good: 'import "./b.ts";' },
      {
        path: "src/core/io/a.ts",
        bad: 'import "../raft/b.ts";',
        good: 'import type { B } from "../base/b.ts";',
      },
      { path: "src/core/storage/a.ts", bad: 'export * from "../raft/b.ts";', good: 'import "../io/b.ts";' },
      { path: "src/core/raft/a.ts", bad: 'import "../storage/b.ts";', good: 'import "../base/b.ts";' },
      { path: "src/core/raft/a.ts", bad: 'type B = import("../storage/b.ts").B;' },
      { path: "src/core/commitlog/a.ts", bad: 'import "../client/b.ts";', good: 'import "../storage/b.ts";' },
      { path: "src/core/client/a.ts", bad: 'import "../raft/b.ts";', good: 'import "../commitlog/b.ts";' },
      { path: "src/core/node/a.ts", bad: 'import "../../sim/b.ts";', good: 'import "../client/b.ts";' },
      { path: "src/core/node/a.ts", bad: 'import "node:fs";' },
      { path: "src/core/node/a.ts", bad: 'const b = import("pino");' },
      { path: "src/core/unheard/a.ts", bad: "export {};" },
      {
        path: "src/sim/world/a.ts",
        bad: 'import "../../prod/b.ts";',
        good: 'import seedrandom from "seedrandom";',
      },
      { path: "src/sim/a.ts", bad: 'import "../prod/b.ts";' },
      { path: "src/sim/a.ts", bad: 'import "node:fs";', good: 'import "../core/raft/b.ts";' },
      { path: "src/sim/world/a.ts", bad: 'import "../scenario.ts";', good: 'import "../../core/io/b.ts";' },
      { path: "src/sim/world/a.ts", bad: 'import "../../core/raft/b.ts";' },
      {
        path: "src/sim/engine/a.ts",
        bad: 'import type { B } from "../models/b.ts";',
        good: 'import "../faults/b.ts";',
      },
      { path: "src/sim/faults/a.ts", bad: 'import "../engine/b.ts";', good: 'import "../world/b.ts";' },
      { path: "src/prod/a.ts", bad: 'import "../sim/b.ts";', good: 'import "node:fs"; import "pino";' },
      { path: "src/cli/a.ts", bad: 'import "../../scenarios/b.ts";', good: 'import "#scenarios/b";' },
      { path: "src/cli/a.ts", bad: 'import "#core/base/b";', good: 'import "../core/base/b.ts";' },
      {
        path: "src/prod/platform/tls/a.ts",
        bad: 'import "../../clients/log/b.ts";',
        good: 'import "../process/b.ts";',
      },
      { path: "src/simulate/a.ts", bad: 'import "../cli/b.ts";', good: 'import "../explain/b.ts";' },
      { path: "scenarios/a.ts", bad: 'import "#prod/b";', good: 'import "#sim/b"; import "#core/base/b";' },
      { path: "scenarios/a.ts", bad: 'import "../src/core/base/b.ts";' },
    ],
  },
  {
    sentence: "no task's error is discarded",
    check: discardedErrorViolations,
    planted: [
      { path: "src/core/a.ts", bad: "runTask(t, () => next());", good: "runTask(t, rethrowBug);" },
      { path: "src/core/a.ts", bad: "runTask(t, next);", good: "runTask(t, done);" },
      {
        path: "src/prod/a.ts",
        bad: "runTask(t, (_, v) => use(v));",
        good: "runTask(t, (e, v) => use(e, v));",
      },
      {
        path: "src/core/a.ts",
        bad: "runTask(t, (e) => { if (e !== undefined && !isFull(e)) retry(); });",
        good: "runTask(t, (e) => { if (e !== undefined && !isFull(e)) throw e; });",
      },
      {
        path: "src/core/a.ts",
        bad: "function* f() { try { yield* t; } catch (e) { note((e as Error).message); } }",
        good: "function* f() { try { yield* t; } catch (e) { note(asFault(e).message); } }",
      },
      { path: "src/core/a.ts", bad: "function* f() { try { yield* t; } catch {} }" },
      { path: "src/core/a.ts", bad: "clock.at(t, () => runTask(round(), done));" },
    ],
  },
  {
    sentence: "only readCurrent syncs the metadata",
    check: metadataSyncViolations,
    planted: [{ path: "src/core/ledger/a.ts", bad: "port.sync(root, done);", good: "file.sync(done);" }],
  },
  {
    sentence: "no other folder loads src/simulate/guest, except for its launch flags",
    check: guestViolations,
    planted: [
      {
        path: "src/cli/a.ts",
        bad: 'import { b } from "../simulate/guest/b.ts";',
        good: 'import type { B } from "../simulate/guest/b.ts";',
      },
      {
        path: "src/cli/a.ts",
        bad: 'await import("../simulate/guest/run/run.ts");',
        good: 'import "../simulate/guest/launch.ts";',
      },
    ],
  },
  {
    sentence: "no promise in core/raft, core/storage, core/commitlog and core/node",
    check: asyncViolations,
    planted: [
      {
        path: "src/core/raft/a.ts",
        bad: "async function f() {}",
        good: '// async\nconst s = "await Promise";',
      },
      { path: "src/core/storage/a.ts", bad: "const f = async () => 1;" },
      { path: "src/core/commitlog/a.ts", bad: "await f();" },
      { path: "src/core/node/a.ts", bad: "type P = Promise<void>;" },
      { path: "src/core/node/a.ts", bad: "class C { async m() { for await (const x of y) x; } }" },
    ],
  },
  {
    sentence: "no Date, no Math.random and no inexact Math in core, sim and scenarios",
    check: chanceViolations,
    planted: [
      {
        path: "src/core/base/a.ts",
        bad: "Date.now();",
        good: '// Date\nconst s = "Date"; Math.imul(1, 2); 2 ** 53;',
      },
      { path: "src/sim/a.ts", bad: "new Date();" },
      { path: "src/sim/a.ts", bad: "const a = { when: Date.now() };" },
      { path: "src/sim/a.ts", bad: "Math.random();" },
      { path: "src/sim/a.ts", bad: 'Math["random"]();' },
      { path: "scenarios/a.ts", bad: "Math.log(x);" },
      { path: "src/sim/a.ts", bad: "const { random } = Math;" },
      { path: "src/sim/a.ts", bad: "x ** y;" },
    ],
  },
  {
    sentence: "the simulator intercepts methods only through its hook",
    check: replacementViolations,
    planted: [
      { path: "src/sim/a.ts", bad: "port.get = () => 1;", good: "port.onGet = () => 1; this.get = () => 1;" },
      { path: "src/sim/a.ts", bad: "port[name] = function* () {};", good: "port[name] = 1;" },
      { path: "scenarios/a.ts", bad: "port.get = wrap(port.get.bind(port));" },
      {
        path: "src/sim/a.ts",
        bad: "Object.assign(port, { get() {} });",
        good: "Object.assign(Object.create(port), { get() {} });",
      },
    ],
  },
  {
    sentence: "TypeScript is erasable: no enum, parameter property or namespace",
    check: syntaxViolations,
    planted: [
      { path: "src/a.ts", bad: "enum A { B }", good: 'const e = "enum";' },
      { path: "src/a.ts", bad: "class A { constructor(private b: number) {} }" },
      { path: "src/a.ts", bad: "namespace A { export const b = 1; }" },
    ],
  },
];

describe("architecture", function () {
  // The first rule parses every source, which is slow on a busy machine.
  this.timeout(120_000);
  const typescript = (name: string): boolean => name.endsWith(".ts");
  const sources = ["src", "scenarios", "tools"].flatMap((root) => sourcesUnder(root, typescript));

  let found: ReadonlyMap<Rule, readonly string[]> | undefined;

  /** The violations of each rule. Iterates by source, so that each is parsed once for all rules. */
  function violations(): ReadonlyMap<Rule, readonly string[]> {
    const byRule = new Map(rules.map((rule) => [rule, [] as string[]]));
    for (const source of sources) for (const [rule, broken] of byRule) broken.push(...rule.check(source));
    return byRule;
  }

  it("finds the project's sources", () => {
    expect(sources.map((source) => source.path)).to.include("src/cli/quorumlog.ts");
  });

  for (const rule of rules) {
    it(rule.sentence, () => {
      found ??= violations();
      expect(found.get(rule)).to.deep.equal([]);
    });

    it(`detects an injected violation: ${rule.sentence}`, () => {
      for (const { path, bad, good } of rule.planted) {
        expect(rule.check({ path, text: bad }), `${path}: ${bad}`).to.not.deep.equal([]);
        if (good !== undefined)
          expect(rule.check({ path, text: good }), `${path}: ${good}`).to.deep.equal([]);
      }
    });
  }
});
