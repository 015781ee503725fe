import { expect } from "chai";
import * as yaml from "js-yaml";
import { metricsOfPage } from "../../support/metrics-manual.ts";
import { skipLoudly } from "../../support/skip.ts";
import { GuideShell } from "../support/guide-shell.ts";
import { containerOf, servers, services, startCompose, useAllServices } from "./compose.ts";
import { Containers } from "./containers.ts";
import { monitoredMetrics, textOf } from "./files.ts";

describe("e2e: the servers of deploy/compose.yaml", () => {
  let containers: Containers;
  const quorumlog = (...args: string[]): string => containers.commandLine(containerOf("quorumlog", args));

  before(async function () {
    const lacks = GuideShell.lacks();
    if (lacks !== undefined) skipLoudly(this, lacks);
    containers = await Containers.open();
    await startCompose(containers);
  });
  after(() => containers?.close());

  it("pass their health check, and serve the commands", async () => {
    await containers.type(
      containers.inside("write-proxy", services["write-proxy"].healthcheck.test.slice(1)),
    );
    await useAllServices(containers);
    await containers.until(`${quorumlog("status", "--json")} > status.json`);
    const status = JSON.parse(await containers.type("cat status.json"));
    expect(status.services.flatMap((service) => service.servers)).to.have.length(servers.length);
  });

  it("are all scraped by Prometheus, and have every metric of the alert rules and the dashboard", async () => {
    const { scrape_configs: jobs } = yaml.load(textOf("prometheus/prometheus.yml"));
    const targets = jobs.flatMap((job) => job.static_configs[0].targets);
    expect(targets).to.have.members(servers.map((name) => `${name}:9000`));
    // The cluster has no access control, so one more proxy provides those metrics.
    const [script] = services["broker-proxy"].command;
    const withAcl = `echo 'accounts: [{ accessKey: operator, secretKey: only-for-this-test }]' > /tmp/acl.yml\n${script.replace("bindAddress", "aclEnable=true aclFile=/tmp/acl.yml $&")}`;
    await containers.start([{ ...containerOf("broker-proxy", [withAcl]), name: "acl-proxy" }]);
    await containers.until("curl -sf http://acl-proxy:9000/healthz");
    const urls = [...targets, "acl-proxy:9000"].map((target) => `http://${target}/metrics`);
    const served = metricsOfPage(await containers.type(`curl -sf ${urls.join(" ")}`));
    expect(served.map(({ name }) => name)).to.include.members(monitoredMetrics());
  });
});
