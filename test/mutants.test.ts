import * as fs from "node:fs";
import * as path from "node:path";
import { expect } from "chai";
import { properties } from "#explain/story/properties";
import { applyMutant, type Mutant, matches, parseMutant } from "#mutants/mutant";
import { typeFaults } from "#mutants/type-check";
import { scenarios } from "#scenarios/index";
import { projectRoot } from "./support/sources.ts";

const folder = path.join(projectRoot, "test/mutants");

const areas = [
  "election",
  "replication",
  "storage",
  "directory sync",
  "checksums",
  "repair",
  "reads",
  "sessions",
  "transfer",
  "read-only",
  "reserve",
  "window",
  "backpressure",
  "outcomes",
  "retention",
  "streams",
  "ledgers",
  "metadata",
  "brokers",
  "members",
  "jobs",
];

/** The checkers that no mutant names, by the test under test/sim that makes them fire with a constructed trace. */
const constructedTraces: Readonly<Record<string, readonly string[]>> = {
  "models/ledger/bookie-model": ["entry-as-written", "master-key"],
  "models/log/checker/commits-acknowledged": ["commits-only-acked"],
  "models/log/checker/corruption-checkers": ["corrupt-node-does-not-ack"],
  "models/log/checker/disk-checkers": ["synced-files-have-names"],
  "models/log/checker/liveness/convergence": ["convergence"],
  "models/log/checker/liveness/majority-makes-progress": ["majority-makes-progress"],
  "models/log/checker/raft-checkers": ["election-safety", "leader-append-only", "state-machine-safety"],
  "models/log/checker/raft/duplicate-node-id": ["duplicate-node-id"],
  "models/log/checker/raft/read-only": ["hands-over"],
  "models/log/checker/steady-leader": ["keeps-leading", "needless-refusal"],
  "models/log/program/applied": ["one-snapshot-at-a-time"],
  "models/stream/stream-model": ["clients-keep-their-order", "end-is-final"],
  "models/system/overload": ["returns-to-idle", "stored-as-reported", "write-order"],
  run: ["determinism"],
};

/** Liveness checkers with neither. A safety checker must not be listed here. */
const unprovenCheckers = ["batch-completes", "broker-availability", "every-request-is-answered"];

interface Injected {
  readonly file: string;
  readonly mutant: Mutant;
}

function catalogue(folder: string): Injected[] {
  const files = fs.readdirSync(folder).filter((name) => name.endsWith(".json"));
  return files.map((file) => {
    const mutant = parseMutant(fs.readFileSync(path.join(folder, file), "utf8"));
    if (typeof mutant === "string") throw new Error(`${file}: ${mutant}`);
    return { file, mutant };
  });
}

describe("the catalogue of mutants", () => {
  const injected = catalogue(folder);

  it("holds at least a hundred, each in a file named after it", () => {
    expect(injected.length).to.be.at.least(100);
    for (const { file, mutant } of injected) expect(file).to.equal(`${mutant.name}.json`);
  });

  it("covers every area of the protocol", () => {
    const found = injected.map(({ mutant }) => mutant.area);
    for (const area of areas) expect(found, area).to.include(area);
    for (const { mutant } of injected) expect(areas, mutant.name).to.include(mutant.area);
  });

  it("finds the text of every edit exactly once, and every edit changes something", () => {
    for (const { mutant } of injected) {
      const text = fs.readFileSync(path.join(projectRoot, mutant.file), "utf8");
      expect(matches(mutant, text), `${mutant.name}: "find" in ${mutant.file}`).to.have.length(1);
      expect(mutant.replace, mutant.name).to.not.equal(mutant.find);
    }
  });

  it("holds edits that compile @slow", async () => {
    const edits = injected.map(({ mutant }) => {
      const text = fs.readFileSync(path.join(projectRoot, mutant.file), "utf8");
      return { name: mutant.name, file: mutant.file, text: applyMutant(mutant, text) ?? "" };
    });
    const broken = { name: "planted-fault", file: "src/core/raft/raft.ts", text: "nobody.knows();\n" };
    expect([...(await typeFaults(projectRoot, [...edits, broken]))]).to.deep.equal([
      ["planted-fault", ["TS2304: Cannot find name 'nobody'."]],
    ]);
  }).timeout(60_000);

  it("names a scenario for each", () => {
    const names = scenarios.map((scenario) => scenario.name);
    for (const { mutant } of injected) expect(names, mutant.name).to.include(mutant.scenario);
  });

  it("makes every checker fire, with a mutant or a constructed trace", () => {
    for (const [test, checkers] of Object.entries(constructedTraces)) {
      const text = fs.readFileSync(path.join(projectRoot, `test/sim/${test}.test.ts`), "utf8");
      for (const checker of checkers) expect(text, test).to.contain(`"${checker}"`);
    }
    const named = new Set(injected.flatMap(({ mutant }) => mutant.checker ?? []));
    const all = new Set(Object.keys(properties));
    expect([...named.difference(all)], "unknown checkers").to.eql([]);
    const listed = [...Object.values(constructedTraces).flat(), ...unprovenCheckers];
    expect([...all.difference(named)], 'checkers that no mutant names as its "checker"').to.have.members(
      listed,
    );
  });

  it("mutates only core, and states the rule that each breaks and its source", () => {
    for (const { mutant } of injected) {
      expect(mutant.file, mutant.name).to.match(/^src\/core\//);
      expect(mutant.breaks, mutant.name).to.match(/^[A-Z].*\.$/);
      expect(mutant.source, mutant.name).to.not.equal("");
    }
  });

  it("gives no mutant a budget of its own, and leaves few mutants to the assertions", () => {
    for (const { mutant } of injected) expect(mutant, mutant.name).to.not.have.property("seeds");
    expect(injected.filter(({ mutant }) => mutant.assertions).length).to.be.at.most(injected.length / 10);
  });
});
