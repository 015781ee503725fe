import * as fs from "node:fs";
import { expect } from "chai";
import { retry } from "#harness/processes";
import { Processes } from "#harness/servers/processes";
import { deployed } from "../../e2e/deploy/files.ts";
import { startControlPlane } from "./control-plane.ts";
import { needsProgram } from "./programs.ts";

const node = (name: string, taints: readonly object[] = []): object => ({
  apiVersion: "v1",
  kind: "Node",
  metadata: { name, labels: { "kubernetes.io/hostname": name } },
  spec: { taints },
  status: { allocatable: { cpu: "2", memory: "7Gi", pods: "110" } },
});

const volume = (name: string): object => ({
  apiVersion: "v1",
  kind: "PersistentVolume",
  metadata: { name },
  spec: {
    capacity: { storage: "100Gi" },
    accessModes: ["ReadWriteOnce"],
    hostPath: { path: `/mnt/${name}` },
  },
});

const numbered = (prefix: string, length: number): string[] =>
  Array.from({ length }, (_, n) => `${prefix}${n}`);

describe("interop: deploy/kubernetes on a real API server and scheduler @slow", function () {
  this.timeout(400_000);
  let processes: Processes;
  beforeEach(function () {
    needsProgram(this, "kube-apiserver");
    processes = Processes.temporary("kubernetes");
  });
  afterEach(() => processes?.dispose());

  for (const workers of [numbered("worker", 2), numbered("worker", 3)])
    it(`spreads all pods over ${workers.length} workers beside a tainted node, as restricted pods`, async () => {
      const kubectl = await startControlPlane(processes);
      const list = async (kind: string) => JSON.parse(await kubectl("get", kind, "--output=json")).items;
      const items = [
        node("control-plane", [{ key: "node-role.kubernetes.io/control-plane", effect: "NoSchedule" }]),
        ...workers.map((name) => node(name)),
        ...numbered("volume", 24).map(volume),
      ];
      fs.writeFileSync(
        processes.path("cluster.json"),
        JSON.stringify({ apiVersion: "v1", kind: "List", items }),
      );
      await kubectl("create", "--filename", processes.path("cluster.json"));
      await kubectl("label", "namespace", "default", "pod-security.kubernetes.io/enforce=restricted");
      await kubectl(
        "apply",
        "--warnings-as-errors",
        "--validate=strict",
        "--filename",
        deployed("kubernetes"),
      );

      // A CronJob may have started a job meanwhile.
      const owners = (await list("statefulsets,jobs")).filter(({ metadata }) => !metadata.ownerReferences);
      expect(owners).to.have.length(9);
      const checkPlacement = async (): Promise<void> => {
        const pods = await list("pods");
        for (const {
          metadata,
          spec: { replicas = 1 },
        } of owners) {
          const own = pods.filter((pod) => pod.metadata.ownerReferences[0].uid === metadata.uid);
          const nodes = own.map(({ spec, status }) => spec.nodeName ?? status.conditions?.[0].message);
          expect(nodes, metadata.name).to.have.length(replicas);
          expect(workers, `${metadata.name}: ${nodes}`).to.include.members(nodes);
          expect(new Set(nodes).size, metadata.name).to.equal(Math.min(replicas, workers.length));
        }
      };
      await retry("the pods are not scheduled", checkPlacement, 180_000);
    });
});
