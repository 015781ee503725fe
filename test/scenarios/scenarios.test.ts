import * as fs from "node:fs";
import * as path from "node:path";
import { expect } from "chai";
import { prodScenarios } from "#cli/sim/prod-scenarios";
import { second } from "#core/base/units";
import { scenarios } from "#scenarios/index";
import { ledgerLostDisk } from "#scenarios/ledger-lost-disk";
import type { SimService } from "#sim/engine/service";
import { faultNames, isServiceFault } from "#sim/faults/catalogue";
import { SimRun } from "#sim/run";
import { runSeed } from "#sim/run-seed";
import { projectRoot } from "../support/sources.ts";

/** One scenario of each service runs in `npm test`. */
const quick = ["kill-leader", "metadata", "ledger", "stream-failover", "broker-failover"];

describe("the scenarios", () => {
  it("each have a file, a unique name and a README row, declare their required situations, and run for 60 seconds, or less for a service", () => {
    const readme = fs.readFileSync(path.join(projectRoot, "scenarios/README.md"), "utf8");
    const files = fs.readdirSync(path.join(projectRoot, "scenarios"));
    const names = scenarios.map((scenario) => scenario.name);
    expect(new Set(names).size).to.equal(names.length);
    for (const { name, nodes, roles = {}, duration, reaches = [] } of scenarios) {
      const sizes = nodes.length > 0 ? nodes : [...new Set([Object.values(roles)[0]].flat())];
      expect(files, name).to.include(`${name}.ts`);
      const row = readme.split("\n").find((line) => line.startsWith(`| \`${name}\` |`)) ?? "";
      expect(row, name).to.contain(`| ${sizes.join(", ")} |`);
      if (nodes.length > 0) expect(duration, name).to.equal(60 * second);
      else expect(duration, name).to.be.within(10 * second, 60 * second);
      // Rare situations apply only to the log.
      if (nodes.length === 0) continue;
      expect(reaches, `${name}: rare situations that it is for`).to.not.have.length(0);
    }
  });

  it("of the real commands each have a module and a README row", () => {
    const readme = fs.readFileSync(path.join(projectRoot, "scenarios/README.md"), "utf8");
    const files = fs.readdirSync(path.join(projectRoot, "scenarios/prod"));
    const names = files.filter((file) => file.endsWith(".ts")).map((file) => `prod-${file.slice(0, -3)}`);
    expect(prodScenarios.map(({ name }) => name)).to.have.members(names);
    for (const name of names) expect(readme).to.contain(`| \`${name}\` |`);
  });

  it("are combined by swarm, which has every nemesis, fault, danger and partition of every other log scenario", () => {
    const swarm = scenarios.find(({ name }) => name === "swarm");
    if (swarm === undefined) throw new Error("swarm is gone");
    // Duplicate processes matter only when votes move to other directories, and swarm runs that scenario
    // unchanged.
    const lostDisk = swarm.services?.find(({ name }) => name === "lost-disk");
    expect(lostDisk?.disturbances).to.have.property("duplicateProcess");
    // Only services have hand-overs and metadata clients.
    const streams = swarm.services?.find(({ name }) => name === "stream-failover");
    expect(streams?.disturbances).to.include.keys("interruptHandOver", "metadataOutage", "race");
    // Swarm runs the scenarios that change members too. The last three need retention.
    const ofMembers = [
      "lostDisk",
      "changeMembers",
      "interruptMembershipChange",
      "strandEntry",
      "swapDisks",
      "replaceDisks",
      "finalOutage",
    ];
    const elsewhere = ["duplicateProcess", "interruptHandOver", "metadataOutage", "race", ...ofMembers];
    expect([...Object.keys(swarm.disturbances ?? {}), ...elsewhere]).to.have.members(
      faultNames.filter((name) => !isServiceFault(name)),
    );
    expect(scenarios.flatMap(({ disturbances }) => Object.keys(disturbances ?? {}))).to.include.members(
      faultNames,
    );
    for (const { name, faults } of scenarios.filter(({ nodes }) => nodes.length > 0))
      expect(Object.keys(swarm.faults), name).to.include.members(Object.keys(faults));
    // If omitted, all kinds are enabled.
    expect(swarm.disturbances?.partition).to.not.have.property("kinds");
    expect(swarm.disturbances?.aimedCrash).to.not.have.property("dangers");
  });

  for (const scenario of scenarios) {
    const speed = quick.includes(scenario.name) ? "" : " @slow";
    it(`${scenario.name} passes at every size that it declares, acknowledging appends through its faults${speed}`, function () {
      this.timeout(60_000);
      // A service picks its sizes from its seed.
      const sizes = scenario.nodes.length > 0 ? scenario.nodes.map((nodes) => ({ nodes })) : [{}];
      // The seed of an overload scenario selects its case, and the first is a handful of very large writes.
      const seed = /^(log|broker|ledger|stream)-overload$/.test(scenario.name) ? 3 : 1;
      for (const size of sizes) {
        const { verdict, violation, acked, events, simulatedMicros } = runSeed(scenario, seed, {
          ...size,
          duration: 6 * second,
        });
        const of = JSON.stringify(size);
        expect(verdict, `${of}: ${JSON.stringify(violation)}`).to.equal("pass");
        expect(acked, of).to.be.greaterThan(10);
        expect(events, of).to.be.greaterThan(acked);
        expect(simulatedMicros).to.be.greaterThan(6 * second);
      }
    });
  }

  it("wipe no bookie that holds the last copy of an entry, even if a client failed to delete its ledger @slow", function () {
    this.timeout(60_000);
    let service: SimService;
    const createService = (world) => {
      service = ledgerLostDisk.createService(world);
      return service;
    };
    for (let seed = 1; seed <= 10; seed++) {
      const run = new SimRun({ ...ledgerLostDisk, createService }, seed);
      while (!run.advance(500)) {
        const { models, registry, cluster } = service.workload;
        const endangered = models.filter((model) =>
          registry.underReplicatedEntry(model.ledgerId, model.confirmed),
        );
        const bookie = service.world.machines.bookie.find(({ node }) => cluster.hasRejoined(node));
        if (endangered.length === 0 || bookie === undefined) continue;
        // As after a failed deletion: a client has begun it, but the ledger still exists.
        for (const model of endangered) model.isDeleted = true;
        expect(service.roles.bookie.isWhole(bookie.node), "the next disk may be wiped").to.equal(false);
        return;
      }
    }
    expect.fail("no entry has lost a copy");
  });

  it("sustain the load through failovers: at least one acknowledged append per 25 events @slow", function () {
    this.timeout(60_000);
    const failover = scenarios.find((scenario) => scenario.name === "failover");
    if (failover === undefined) throw new Error("failover is gone");
    const { acked, events, elections } = runSeed(failover, 7, { duration: 20 * second });
    expect(elections).to.be.greaterThan(3);
    expect(events / acked).to.be.lessThan(25);
  });
});
