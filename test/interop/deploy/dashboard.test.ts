import * as fs from "node:fs";
import { fileURLToPath } from "node:url";
import { expect } from "chai";
import { retry } from "#harness/processes";
import { servers, startCompose, useAllServices } from "../../e2e/deploy/compose.ts";
import { Containers } from "../../e2e/deploy/containers.ts";
import { alertRules, deployed, textOf } from "../../e2e/deploy/files.ts";
import { GuideShell } from "../../e2e/support/guide-shell.ts";
import { skipLoudly } from "../../support/skip.ts";
import { needsProgram, programPath } from "./programs.ts";

const { panels, templating } = JSON.parse(textOf("grafana/quorumlog.json"));

/** These have no series until their first event, which this healthy cluster need not have. `compose.test.ts` checks their names. */
const eventCounters = [
  "quorumlog_damaged_records_total",
  "quorumlog_bookie_refusals_total",
  "quorumlog_proxy_refusals_total",
];

describe("interop: the dashboard on a real Prometheus that scrapes deploy/compose.yaml @slow", function () {
  this.timeout(400_000);
  let containers: Containers;
  const variables = new Map([["__rate_interval", "5m"]]);

  async function api(route: string, curlFlags = "") {
    const response = JSON.parse(
      await containers.type(`curl -s ${curlFlags} http://127.0.0.1:9090/api/v1/${route}`),
    );
    expect(response.status, response.error).to.equal("success");
    return response.data;
  }

  async function query(
    expression: string,
  ): Promise<{ metric: Record<string, string>; value: [number, string] }[]> {
    const file = `${containers.secrets}.query`;
    fs.writeFileSync(
      file,
      expression.replace(/\$(\w+)/g, (text, name) => variables.get(name) ?? text),
    );
    return (await api("query", `--data-urlencode query@${file}`)).result;
  }

  before(async function () {
    needsProgram(this, "prometheus");
    const lacks = GuideShell.lacks();
    if (lacks !== undefined) skipLoudly(this, lacks);
    containers = await Containers.open();
    await startCompose(containers);
    const flags = `--config.file=${deployed("prometheus/prometheus.yml")} --web.listen-address=127.0.0.1:9090`;
    await containers.type(`{ ${programPath("prometheus")} ${flags} > prometheus.log 2>&1 & }`);
    const checkTargets = async () => expect(await query("up == 1")).to.have.length(servers.length);
    await retry("Prometheus does not scrape all servers", checkTargets);
    await useAllServices(containers);
    await containers.type(
      `"${process.execPath}" "${fileURLToPath(new URL("cause-events.mjs", import.meta.url))}"`,
    );
    // As Grafana expands "All".
    for (const variable of templating.list.filter(({ type }) => type === "query")) {
      const [, selector, label] = /^label_values\((.*), (\w+)\)$/.exec(variable.query) ?? [];
      const values = new Set((await query(selector)).map(({ metric }) => metric[label]));
      variables.set(variable.name, `(${[...values].join("|")})`);
    }
  });
  after(() => containers?.close());

  it("has a number for every query, with a distinct legend for each series", async () => {
    const check = async (): Promise<void> => {
      const problems: string[] = [];
      for (const { title, targets = [] } of panels)
        for (const { expr, legendFormat } of targets) {
          const series = await query(expr);
          if (series.length === 0 && eventCounters.some((name) => expr.includes(name))) continue;
          if (!series.some(({ value }) => Number.isFinite(Number(value[1]))))
            problems.push(`${title}: no data: ${expr}`);
          const legends = series.map(({ metric }) =>
            legendFormat.replace(/{{(\w+)}}/g, (text, label) => metric[label] ?? text),
          );
          if (new Set(legends).size < series.length || legends.join().includes("{{"))
            problems.push(`${title}: ${legends}`);
        }
      expect(problems, problems.join("\n")).to.have.length(0);
    };
    await retry("the dashboard is incomplete", check);
  });

  it("evaluates every alert rule", async () => {
    const rules = (await api("rules")).groups.flatMap((group) => group.rules);
    expect(rules.map(({ name, health }) => `${name} ${health}`)).to.have.members(
      alertRules().map(({ alert }) => `${alert} ok`),
    );
  });
});
