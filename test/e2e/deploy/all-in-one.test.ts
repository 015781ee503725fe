import { expect } from "chai";
import { load, loadAll } from "js-yaml";
import { skipLoudly } from "../../support/skip.ts";
import { GuideShell } from "../support/guide-shell.ts";
import { Containers } from "./containers.ts";
import { textOf } from "./files.ts";

describe("e2e: the containers of `serve all` in deploy", () => {
  let containers: Containers;

  beforeEach(async function () {
    const lacks = GuideShell.lacks();
    if (lacks !== undefined) skipLoudly(this, lacks);
    containers = await Containers.open();
  });
  afterEach(() => containers?.close());

  it("pass the health check of compose.all.yaml", async () => {
    const { command, environment, healthcheck } = load(textOf("compose.all.yaml")).services.quorumlog;
    await containers.start([{ name: "quorumlog", command: ["quorumlog", ...command], environment }]);
    await containers.until(containers.inside("quorumlog", healthcheck.test.slice(1)));
    await containers.type("quorumlog log append hello --hosts quorumlog");
  });

  it("form a cluster from the pods of kubernetes/all.yaml", async () => {
    const text = textOf("kubernetes/all.yaml");
    const [, flags] = /^# +quorumlog certs --out all (.*)$/m.exec(text) ?? [];
    const advice = await containers.type(`quorumlog certs --out ${containers.secrets} ${flags}`);
    const { metadata, spec } = loadAll(text).find(({ kind }) => kind === "StatefulSet");
    const [{ command, args, env }] = spec.template.spec.containers;
    const pods = [0, 1, 2].map((index) => {
      const environment = Object.fromEntries(env.map(({ name, value = index }) => [name, value]));
      const words = [...command, ...args].map((word) =>
        word.replace(/\$\((\w+)\)/g, (_, name) => environment[name]),
      );
      return { name: `${metadata.name}-${index}.${spec.serviceName}`, command: words, environment };
    });
    await containers.start(pods);
    for (const line of advice.match(/export .*/g) ?? []) await containers.type(line);
    for (const { name } of pods)
      await containers.until(`curl -sf --cacert ${containers.secrets}/ca.pem https://${name}:41911/readyz`);
    expect(await containers.type("quorumlog log append hello --group default")).to.contain("index");
  });
});
