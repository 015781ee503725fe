import * as fs from "node:fs";
import * as path from "node:path";
import { expect } from "chai";
import { codeBlocks } from "../simulate/support/manuals.ts";
import { projectRoot } from "../support/sources.ts";
import { commandsOf } from "./support/documents.ts";
import { Terminal } from "./support/terminal.ts";

const opening = ["npm ci && npm run sim -- --seed 42 --scenario failover", "npm ci && npm test"];

/** Expected output of the tour's commands. Commands not listed here only have to succeed. */
const shows: readonly (readonly [command: string, pattern: RegExp])[] = [
  ["bin/quorumlog log append hello", /^appended at index 1, term \d+\n$/],
  ["bin/quorumlog log append --file LICENSE --json", /^\{"index":3,"term":\d+\}\n$/],
  ["bin/quorumlog log get 1", /^hello$/],
  ["bin/quorumlog log tail --from 2 --json", /^\{"index":2,"term":\d+,"data":"from a pipe\\n"\}\n/],
  ["bin/quorumlog log tail --follow", /^ +1 {2}term \d+ {2}hello\n/],
  ["bin/quorumlog stream tail orders", /^1:0:0 +first\n$/],
  ["bin/quorumlog topic tail events --last 10", /:0 +hello\n$/],
  ["bin/quorumlog status", /Healthy/],
  ["bin/quorumlog log status", /^group default, leader n\d\nnode +role/],
  ["bin/quorumlog log transfer --to n1", /^n1 is now the leader\n$/],
  ["curl http://127.0.0.1:41912/readyz", /"ready":true/],
  ["curl http://127.0.0.1:41912/metrics", /quorumlog_commit_index\{group="default"\} -?\d+/],
  ["npm run sim -- --seed 1 --scenario kill-leader", /n\d leads, in term 1\n[\s\S]*PASS/],
  ["npm run sim -- --list", /power-loss/],
  ["npm run sim -- --seed 7 --scenario partition --nodes 5 --trace trace.ndjson", /PASS/],
];

describe("e2e: the README and the tour", () => {
  const commands = commandsOf("docs/start/tour.md");
  let terminal: Terminal;
  before(async () => {
    terminal = await Terminal.open();
  });
  after(() => terminal.close());

  it("opens with the two commands that do their own set-up, then shows `npm start`", () => {
    // The tour runs `npm start`, and start-pages.test.ts runs the README's deployments.
    const texts = commandsOf("README.md").map(({ text }) => text);
    expect(texts.slice(0, 3)).to.deep.equal([...opening, "npm start"]);
    expect(commands.map(({ text }) => text)).to.include("npm start");
    const scripts = JSON.parse(fs.readFileSync(path.join(projectRoot, "package.json"), "utf8")) as {
      readonly scripts: Readonly<Record<string, string>>;
    };
    // A signal to npm reaches the program only without a shell between them, or if run.mjs watches that shell.
    for (const name of ["sim", "start", "test"])
      expect(scripts.scripts[name]).to.match(/^(exec )?node scripts\/run\.mjs [^&]+$/);
  });

  it("the first command runs after `npm ci`", async () => {
    const ran = await terminal.type((opening[0] ?? "").replace("npm ci && ", ""));
    expect(ran?.code, ran?.stderr).to.equal(0);
    expect(ran?.stdout.toString())
      .to.match(/failover, seed 42/)
      .and.to.match(/PASS/);
  });

  for (const { text, line } of commands) {
    // Prose repeats a command of the tour.
    if (commands.findIndex((one) => one.text === text) !== commands.findIndex((one) => one.line === line))
      continue;
    it(`line ${line}: ${text}`, async () => {
      const ran = await terminal.type(text);
      if (ran === undefined) return;
      expect(ran.code, ran.stderr).to.equal(/ --follow\b/.test(text) ? 130 : 0);
      const shown = shows.find(([command]) => command === text)?.[1];
      if (shown !== undefined) expect(ran.stdout.toString()).to.match(shown);
    });
  }

  it("shows lines of the report that the test of docs/simulate/races.md reproduces", () => {
    const reportOf = (document: string) => codeBlocks(document, "text")[0].split("\n");
    expect(reportOf("docs/simulate/races.md")).to.include.members(reportOf("README.md"));
  });

  it("contains every command whose output this test expects", () => {
    const texts = commands.map(({ text }) => text);
    expect(shows.map(([command]) => command).filter((command) => !texts.includes(command))).to.deep.equal([]);
  });
});
