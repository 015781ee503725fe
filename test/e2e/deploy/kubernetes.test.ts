import * as path from "node:path";
import { expect } from "chai";
import { loadAll } from "js-yaml";
import { readDocumentCode } from "#check/document-code";
import { skipLoudly } from "../../support/skip.ts";
import { projectRoot } from "../../support/sources.ts";
import { GuideShell } from "../support/guide-shell.ts";
import { type Container, Containers } from "./containers.ts";
import { textOf } from "./files.ts";

const manual = readDocumentCode(path.join(projectRoot, "docs/operate/supervisors.md"));

const secretOf = ({ volumes }): string => volumes.find(({ secret }) => secret).secret.secretName;

/** The pods of a StatefulSet or a Job, with the port of their readiness probe. */
function podsOf({ kind, metadata, spec }): (Container & { readonly httpPort?: number })[] {
  if (kind !== "StatefulSet" && kind !== "Job") return [];
  const [{ command, args, env, ports = [], readinessProbe }] = spec.template.spec.containers;
  return Array.from({ length: spec.replicas ?? 1 }, (_, index) => ({
    name: kind === "Job" ? metadata.name : `${metadata.name}-${index}.${spec.serviceName}`,
    command: [...command, ...args],
    environment: Object.fromEntries(env.map(({ name, value = index }) => [name, value])),
    secret: secretOf(spec.template.spec),
    httpPort: ports.find(({ name }) => name === readinessProbe.httpGet.port)?.containerPort,
  }));
}

/** `test/prod/kubernetes-document.test.ts` covers log.yaml. */
describe("e2e: the pods of deploy/kubernetes", () => {
  let containers: Containers;

  beforeEach(async function () {
    const lacks = GuideShell.lacks();
    if (lacks !== undefined) skipLoudly(this, lacks);
    containers = await Containers.open();
  });
  afterEach(() => containers?.close());

  /** Creates the certificates and secrets as the manual does, starts the pods, and waits until they are ready. */
  async function apply(name: string): Promise<{ pods: Container[]; servers: number }> {
    const [, flags] = new RegExp(`^quorumlog certs --out ${name} (.*)$`, "m").exec(manual) ?? [];
    await containers.type(`quorumlog certs --out ${containers.secrets} ${flags}`);
    const directoryOf = (secret: string): string => `${containers.secrets}.${secret}`;
    const lines = manual
      .split("\n")
      .filter((line) => line.startsWith("files()") || line.includes(`$(files ${name}/`));
    await containers.type(`ln -s ${containers.secrets} ${name}`);
    await containers.type(
      `kubectl() { to=${directoryOf("$4")}; shift 4; mkdir $to; for one; do cp \${one#--from-file=} $to || return; done; }`,
    );
    for (const line of lines) await containers.type(line);
    expect(await containers.type(`ls ${directoryOf("*")}`)).not.to.match(/admin|ca-key/);
    const pods = loadAll(textOf(`kubernetes/${name}.yaml`))
      .flatMap(podsOf)
      .map((pod) => ({ ...pod, secret: directoryOf(pod.secret as string) }));
    await containers.start(pods);
    const servers = pods.filter(({ httpPort }) => httpPort !== undefined);
    for (const { name: host, httpPort } of servers)
      await containers.until(
        `curl -sf --cacert ${containers.secrets}/ca.pem https://${host}:${httpPort}/readyz`,
      );
    return { pods, servers: servers.length };
  }

  async function expectHealthy(quorumlog: string, servers: number): Promise<void> {
    await containers.until(`${quorumlog} status --json > status.json`);
    const { services } = JSON.parse(await containers.type("cat status.json"));
    expect(services.flatMap((service) => service.servers)).to.have.length(servers);
  }

  it("form a stream cluster with TLS", async () => {
    const { pods, servers } = await apply("streams");
    const quorumlog = containers.commandLine({ ...(pods.at(-1) as Container), command: ["quorumlog"] });
    await containers.type(`${quorumlog} stream create orders && ${quorumlog} stream append orders coffee`);
    await expectHealthy(quorumlog, servers);

    const job = loadAll(textOf("kubernetes/backups.yaml")).find(
      ({ metadata }) => metadata.name === "quorumlog-backup-streams",
    );
    const [backup] = podsOf({ ...job, kind: "Job", spec: job.spec.jobTemplate.spec });
    const command = backup.command.map((word) => word.replace("=/backups/", "=/tmp/"));
    const secret = `${containers.secrets}.${backup.secret}`;
    expect(await containers.type(containers.commandLine({ ...backup, command, secret }))).to.contain(
      "1 stream",
    );
  });

  it("form a broker cluster with TLS", async () => {
    const { servers } = await apply("brokers");
    const environment = {
      NAMESRV_ADDR: "name-server-0.name-server:9876",
      QUORUMLOG_CLIENT_CA: "/etc/quorumlog/ca.pem",
      QUORUMLOG_CLIENT_CERT: "/etc/quorumlog/client-admin.pem",
      QUORUMLOG_CLIENT_KEY: "/etc/quorumlog/client-admin-key.pem",
    };
    const quorumlog = containers.commandLine({ name: "client", command: ["quorumlog"], environment });
    await containers.type(`${quorumlog} topic create greetings && ${quorumlog} topic send greetings hello`);
    await expectHealthy(quorumlog, servers);
  });
});
