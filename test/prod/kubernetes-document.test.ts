import * as fs from "node:fs";
import * as path from "node:path";
import { expect } from "chai";
import { loadAll } from "js-yaml";
import { parseStart } from "#cli/start/start-options";
import { checkedPeers } from "#prod/platform/process/peer-list";
import { makeCredentials } from "#prod/platform/tls/credentials";
import { readTls } from "#prod/platform/tls/tls-files";
import { HttpServer } from "#prod/runtime/lifecycle/http";
import { loadConfig, type ServerConfig } from "#prod/servers/log/config";
import { freePort } from "../support/free-ports.ts";
import { projectRoot } from "../support/sources.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";

type Labels = Readonly<Record<string, string>>;

interface Probe {
  readonly httpGet: { readonly path: string; readonly port: string; readonly scheme: string };
}

interface Container {
  readonly command: readonly string[];
  readonly args: readonly string[];
  readonly env: readonly { readonly name: string; readonly value?: string }[];
  readonly ports: readonly { readonly name: string; readonly containerPort: number }[];
  readonly livenessProbe: Probe;
  readonly readinessProbe: Probe;
  readonly volumeMounts: readonly { readonly name: string; readonly mountPath: string }[];
}

/** The fields of the three objects that these tests use. */
interface Manifest {
  readonly kind: string;
  readonly metadata: { readonly name: string };
  readonly spec: {
    readonly clusterIP: string;
    readonly publishNotReadyAddresses: boolean;
    readonly maxUnavailable: number;
    readonly ports: readonly { readonly name: string; readonly port: number }[];
    readonly selector: Labels & { readonly matchLabels: Labels };
    readonly serviceName: string;
    readonly replicas: number;
    readonly podManagementPolicy: string;
    readonly template: {
      readonly metadata: { readonly labels: Labels };
      readonly spec: {
        readonly terminationGracePeriodSeconds: number;
        readonly containers: readonly Container[];
        readonly volumes: readonly {
          readonly name: string;
          readonly secret: { readonly secretName: string };
        }[];
      };
    };
    readonly volumeClaimTemplates: readonly { readonly metadata: { readonly name: string } }[];
  };
}

const document = fs.readFileSync(path.join(projectRoot, "docs/operate/supervisors.md"), "utf8");
const shown = fs.readFileSync(path.join(projectRoot, "deploy/kubernetes/log.yaml"), "utf8");
const manifests = loadAll(shown) as readonly Manifest[];

function of(kind: string): Manifest {
  const found = manifests.find((one) => one.kind === kind);
  if (found === undefined) throw new Error(`the manifest has no ${kind}`);
  return found;
}

describe("deploy/kubernetes/log.yaml", () => {
  const [set, service, budget] = [of("StatefulSet"), of("Service"), of("PodDisruptionBudget")];
  const { replicas, template } = set.spec;
  const [container] = template.spec.containers;
  if (container === undefined) throw new Error("no container");
  const certificates = "/etc/quorumlog";
  const directory = temporaryDirectory("kubernetes");

  /** Expands variables as Kubernetes does, with the secret's files in the test's directory. */
  function podOf(index: number): { args: string[]; environment: Record<string, string> } {
    const environment: Record<string, string> = {};
    const put = (text: string): string =>
      text
        .replaceAll(/\$\((\w+)\)/g, (whole, name: string) => environment[name] ?? whole)
        .replaceAll(certificates, directory);
    for (const { name, value } of container?.env ?? [])
      environment[name] = value === undefined ? String(index) : put(value);
    return { args: (container?.args ?? []).map(put), environment };
  }

  function configOf(index: number): ServerConfig {
    const { args, environment } = podOf(index);
    const request = parseStart(args, environment);
    if (typeof request === "number") throw new Error(`pod ${index}: its command line ends with ${request}`);
    return loadConfig({ environment, flags: request.flags });
  }

  it("starts all nodes in parallel, and lets them find each other before they are ready", () => {
    expect(set.spec.podManagementPolicy).to.equal("Parallel");
    expect(service.spec).to.include({ publishNotReadyAddresses: true, clusterIP: "None" });
    expect(set.spec.serviceName).to.equal(service.metadata.name);
    const { labels } = template.metadata;
    for (const selected of [
      service.spec.selector,
      budget.spec.selector.matchLabels,
      set.spec.selector.matchLabels,
    ])
      expect(selected).to.deep.equal(labels);
    expect(budget.spec.maxUnavailable).to.be.within(1, Math.ceil(replicas / 2) - 1);
  });

  it("gives each pod a configuration and certificates that a node and a client accept", () => {
    const peers = podOf(0).environment["QUORUMLOG_PEERS"] ?? "";
    const command = /certs --out \S+ --peers "([^"]+)"/.exec(
      document.slice(document.indexOf("## Kubernetes")),
    );
    expect(command?.[1]).to.equal(peers);
    const clients = [{ name: "reader", role: "read" as const }];
    makeCredentials({ directory, peers: checkedPeers(peers), clients, hosts: [], days: 1, renew: false });
    const name = set.metadata.name;
    for (let index = 0; index < replicas; index++) {
      const { node, tls, httpHost, httpPort, dataDirectory, warnings, stopTimeoutMs } = configOf(index);
      expect(warnings).to.deep.equal([]);
      expect(tls).to.not.equal(undefined);
      const voters = node.groups.flatMap((group) => group.peers);
      expect(voters).to.have.length(replicas);
      const own = voters.find((voter) => voter.node === node.self);
      const port = Number(node.listen.split(":").at(-1));
      expect(own?.address).to.equal(`${name}-${index}.${service.metadata.name}:${port}`);
      expect([node.listen, httpHost]).to.deep.equal([`0.0.0.0:${port}`, "0.0.0.0"]);
      const ports = { log: port, http: httpPort };
      expect(Object.fromEntries(container.ports.map((one) => [one.name, one.containerPort]))).to.deep.equal(
        ports,
      );
      expect(Object.fromEntries(service.spec.ports.map((one) => [one.name, one.port]))).to.deep.equal(ports);
      expect(template.spec.terminationGracePeriodSeconds * 1_000).to.be.greaterThan(stopTimeoutMs);
      const volume = container.volumeMounts.find(({ mountPath }) =>
        dataDirectory.startsWith(`${mountPath}/`),
      );
      expect(set.spec.volumeClaimTemplates.map((claim) => claim.metadata.name)).to.include(volume?.name);
    }
    const { environment } = podOf(0);
    const setting = (key: string) => ({
      key,
      value: environment[`QUORUMLOG_CLIENT_${key}`] ?? "",
      origin: "pod",
    });
    readTls({ ca: setting("CA"), own: { cert: setting("CERT"), key: setting("KEY") } });
    const mounted = container.volumeMounts.find(({ mountPath }) => mountPath === certificates);
    const secret = template.spec.volumes.find((volume) => volume.name === mounted?.name)?.secret.secretName;
    expect(document).to.contain(`kubectl create secret generic ${secret} `);
  });

  it("probes existing routes: readiness requires participating in the group, liveness only a response", async () => {
    const server = new HttpServer({ notReady: () => ["no leader"], metrics: async () => "" });
    const port = await freePort();
    await server.listen({ host: "127.0.0.1", port });
    try {
      const { livenessProbe, readinessProbe } = container;
      const statusOf = async ({ httpGet }: Probe): Promise<number> => {
        expect(httpGet).to.include({ port: "http", scheme: "HTTPS" });
        return (await fetch(`http://127.0.0.1:${port}${httpGet.path}`)).status;
      };
      expect([await statusOf(livenessProbe), await statusOf(readinessProbe)]).to.deep.equal([200, 503]);
    } finally {
      server.close();
    }
  });
});
