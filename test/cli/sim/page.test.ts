import { spawnSync } from "node:child_process";
import * as fs from "node:fs";
import * as path from "node:path";
import { expect } from "chai";
import { chromium } from "playwright-core";
import { groupId, nodeId } from "#core/base/brand";
import { diagram } from "#explain/page/diagram";
import { eventList, listedEvents } from "#explain/page/events";
import { NodeStateHistory } from "#explain/page/node-states";
import { page } from "#explain/page/page";
import { RunTimeline } from "#explain/story/run-timeline";
import { type Moment, sentencesOf } from "#explain/story/sentences";
import { killLeader } from "#scenarios/kill-leader";
import { runSeed } from "#sim/run-seed";
import { chromiumPath } from "../../support/chromium.ts";
import { projectRoot } from "../../support/sources.ts";
import { temporaryDirectory } from "../../support/temporary-directory.ts";
import { crashes, office } from "./hasty-office.ts";

const program = path.join(projectRoot, "dist/cli/quorumlog.js");
const node = nodeId("n0");
const group = groupId("g0");

describe("the page of a run", () => {
  const directory = temporaryDirectory("page");

  let printed = "";

  /** Runs the simulator. @returns the page that it wrote. */
  function pageOf(...args: readonly string[]): string {
    const file = path.join(directory, "page.html");
    const run = spawnSync(process.execPath, [program, "sim", ...args, "--report", file], {
      cwd: directory,
      encoding: "utf8",
    });
    expect(run.status, run.stderr).to.be.oneOf([0, 1]);
    printed = run.stdout;
    return fs.readFileSync(file, "utf8");
  }

  it("is self-contained, and begins with the violation, the seed, the seed count and the replay command @slow", function () {
    this.timeout(90_000);
    const { seed, options } = crashes;
    const html = pageOf("--scenario", office, "--seeds", `${seed - 1}..${seed}`, ...options);
    const text = html.replace(/<style>.*?<\/style>|<[^>]+>/gs, " ").replace(/\s+/g, " ");
    expect(text).to.match(/Violated: tickets-grow Ticket \d+ was issued after \d+/);
    expect(text).to.contain(`seed ${seed}`).and.to.contain("1 seed of 2 failed");
    expect(text).to.contain(`sim --seed ${seed} --scenario`);
    expect(html).to.contain('<svg class="story"');
    expect(html, "nothing is loaded").to.not.match(/(src|href)="|@import|url\(/);
    expect(html.length).to.be.lessThan(1_000_000);
  });

  it("works in a browser: the terminal's summary, search, pins and a narrow screen @slow", async function () {
    this.timeout(180_000);
    await using browser = await chromium.launch({ executablePath: chromiumPath(this) });
    const tab = await browser.newPage({ viewport: { width: 375, height: 800 } });
    await tab.setContent(pageOf("--scenario", "failover", "--seed", "42", "--duration", "20s"));
    const oneLine = (text: string): string => text.replace(/\s+/g, " ");
    const text = oneLine(await tab.locator("body").innerText());
    for (const part of [/^Faults: .*?(?=\n\n)/ms, /^Appends stalled .*\n.*/m])
      expect(text).to.include(oneLine(part.exec(printed)[0]));
    expect(await tab.evaluate("document.documentElement.scrollWidth")).to.equal(375);

    const shown = tab.locator("#events > li:visible");
    await tab.locator("#search").fill("election");
    const elections = await shown.allTextContents();
    expect(elections.filter((line) => !line.includes("election"))).to.deep.equal([]);
    expect(elections.join()).to.include("campaigns").and.to.include("leads, in term");
    // The search hides this fault.
    await tab.locator("svg .tick").first().dispatchEvent("click");
    expect(await tab.locator(".pinned").count()).to.equal(2);
    expect(await tab.locator("#events .pinned .changed:visible").count()).to.equal(1);
    await tab.locator("#search").fill("election");
    expect(await tab.locator(".pinned").count()).to.equal(0);
  });

  it("shows a stall that lasts from the start of the run @slow", function () {
    this.timeout(90_000);
    const args = "--seed 1 --scenario failover --nodes 3 --duration 4s --override network.loss=1";
    expect(pageOf(...args.split(" "))).to.match(
      /<rect class="still"[^>]*><title>no append was acknowledged for 4\.\d+ s/,
    );
    expect(printed).to.match(/appends stalled for 4\.\d+ s/);
  });

  it("notes that a smaller run may exist when shrinking was stopped early", () => {
    const result = runSeed(killLeader, 1, { duration: 1_000 });
    const run = {
      result,
      moments: [],
      course: new RunTimeline(),
      histories: [],
      summary: { faults: "none", stalls: [] },
    };
    const violation = { checker: "liveness", message: "no progress", explanation: "", atMicros: 1 };
    const pageWith = (minimal: boolean): string => {
      const short = { violation, nodes: ["n0"], moments: [], messages: [], faults: 2, needed: 0, minimal };
      return page({ run, short, summary: "", command: "", nodes: ["n0"] });
    };
    expect(pageWith(true)).to.contain("The shrunk run has 2 faults").and.to.not.contain("may exist");
    expect(pageWith(false))
      .to.contain("The smallest failing run found has 2 faults and 1 machine; a smaller one may exist.")
      .and.to.not.contain("The shrunk run");
  });

  it("escapes text", () => {
    const evil = '<img src=x onerror="alert(1)">\u0000';
    const moments: Moment[] = [
      { at: 1, event: { kind: "standing", node, group, standing: "failed", reason: evil } },
      { at: 2, event: { kind: "fault", node, fault: "crash", detail: evil } },
    ];
    const steps = sentencesOf(moments, false);
    const picture = diagram({
      nodes: ["n0", "<b>"],
      steps,
      changes: new Map(steps.map((step) => [step, [evil]])),
      messages: [{ from: "<b>", to: "n0", sentAt: 0, takenAt: 1, frame: new TextEncoder().encode(evil) }],
      broken: evil,
      brokenAt: 3,
      stateOf: (name) => new NodeStateHistory().of(name),
    });
    for (const html of [picture, eventList(listedEvents(moments, false))]) {
      for (const raw of ["<img", "<b>", "\u0000"]) expect(html).to.not.contain(raw);
      expect(html).to.contain("&#60;img src=x");
    }
  });

  it("abbreviates the oldest of very many events, with a note", () => {
    const moments = Array.from({ length: 40_000 }, (_, at): Moment => {
      return { at, event: { kind: "vote", node, group, term: at, candidate: node } };
    });
    const html = eventList(listedEvents(moments, false));
    expect(html.length).to.be.within(600_000, 800_000);
    expect(html).to.match(/The oldest \d+ events show only time, node and kind/);
    expect(html).to.contain("n0 votes for itself in term 39999");
  });
});
