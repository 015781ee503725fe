import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { expect } from "chai";
import { load } from "js-yaml";
import { isInstalled } from "#harness/processes";
import { metricsOfManual } from "../../support/metrics-manual.ts";
import { skipLoudly } from "../../support/skip.ts";
import { run } from "../support/run.ts";
import { alertRules, dashboardQueries, deployed, monitoredMetrics, textOf } from "./files.ts";

async function promtool(...args: string[]): Promise<void> {
  const { code, stdout, stderr } = await run("promtool", args, { timeoutMs: 230_000 });
  expect(code, `${stdout}${stderr}`).to.equal(0);
}

describe("e2e: the alert rules and the dashboard in deploy", () => {
  before(function () {
    if (!isInstalled("promtool")) skipLoudly(this, "promtool is not installed");
  });

  it("are accepted by promtool", async () => {
    await promtool("check", "config", deployed("prometheus/prometheus.yml"));
    const rules = dashboardQueries().map((query, at) => ({
      record: `query${at}`,
      expr: query.replaceAll("$__rate_interval", "1m"),
    }));
    const directory = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-dashboard-"));
    try {
      const file = path.join(directory, "rules.yml");
      fs.writeFileSync(file, JSON.stringify({ groups: [{ name: "dashboard", rules }] }));
      await promtool("check", "rules", file);
    } finally {
      fs.rmSync(directory, { recursive: true });
    }
  });

  it("fire each alert for a faulty job, and not for a healthy one", async () => {
    const { tests } = load(textOf("prometheus/alerts.test.yml"));
    expect(tests.map(({ name }) => name)).to.deep.equal(alertRules().map(({ alert }) => alert));
    for (const { name, promql_expr_test: checks } of tests)
      expect(checks[0].exp_samples[0].labels).to.contain(`alertname="${name}"`);
    await promtool("test", "rules", deployed("prometheus/alerts.test.yml"));
  });
});

describe("e2e: the monitoring in deploy", () => {
  it("gives each alert a name of its own", () => {
    const names = alertRules().map(({ alert }) => alert);
    expect(names.filter((name, at) => names.indexOf(name) < at)).to.deep.equal([]);
  });

  it("has an alert or a panel for every metric of a log node", () => {
    const metrics = metricsOfManual("log").map(({ name }) => name);
    expect(metrics.length).to.be.greaterThan(30);
    expect(monitoredMetrics()).to.include.members(metrics);
  });
});
