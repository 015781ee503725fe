import { execFile } from "node:child_process";
import { generateKeyPairSync, randomUUID } from "node:crypto";
import * as fs from "node:fs";
import { promisify } from "node:util";
import { freePorts } from "#harness/free-ports";
import { retry } from "#harness/processes";
import type { Processes } from "#harness/servers/processes";
import { programPath } from "./programs.ts";

export type Kubectl = (...args: string[]) => Promise<string>;

/** Starts a Kubernetes control plane on loopback. There are no kubelets, so pods are scheduled but never run. */
export async function startControlPlane(processes: Processes): Promise<Kubectl> {
  const [clientPort, peerPort, apiPort] = await freePorts(3);
  const write = (name: string, text: string): string => {
    fs.writeFileSync(processes.path(name), text);
    return processes.path(name);
  };
  const start = (name: string, flags: object): unknown =>
    processes.spawn(name, [
      programPath(name),
      ...Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`),
    ]);
  const token = randomUUID();
  const { privateKey } = generateKeyPairSync("rsa", { modulusLength: 2_048 });
  const key = write("accounts.key", privateKey.export({ type: "pkcs1", format: "pem" }));
  const cluster = {
    server: `https://127.0.0.1:${apiPort}`,
    "certificate-authority": processes.path("certs/apiserver.crt"),
  };
  const kubeconfig = write(
    "kubeconfig",
    JSON.stringify({
      apiVersion: "v1",
      kind: "Config",
      "current-context": "test",
      contexts: [{ name: "test", context: { cluster: "test", user: "test" } }],
      clusters: [{ name: "test", cluster }],
      users: [{ name: "test", user: { token } }],
    }),
  );
  const etcd = `http://127.0.0.1:${clientPort}`;
  start("etcd", {
    "data-dir": processes.path("etcd"),
    "listen-client-urls": etcd,
    "advertise-client-urls": etcd,
    "listen-peer-urls": `http://127.0.0.1:${peerPort}`,
  });
  start("kube-apiserver", {
    "etcd-servers": etcd,
    "cert-dir": processes.path("certs"),
    "bind-address": "127.0.0.1",
    "advertise-address": "127.0.0.1",
    "secure-port": apiPort,
    "endpoint-reconciler-type": "none",
    "token-auth-file": write("tokens.csv", `${token},admin,admin,system:masters\n`),
    "service-account-key-file": key,
    "service-account-signing-key-file": key,
    "service-account-issuer": "local",
    "service-cluster-ip-range": "10.96.0.0/24",
    "disable-admission-plugins": "ServiceAccount,TaintNodesByCondition",
  });
  const kubectl: Kubectl = async (...args) => {
    const own = ["--kubeconfig", kubeconfig, "--cache-dir", processes.path("cache")];
    return (await promisify(execFile)(programPath("kubectl"), [...own, ...args], { maxBuffer: 2 ** 26 }))
      .stdout;
  };
  await retry("the API server does not start", () => kubectl("get", "namespace", "default"), 180_000);
  const common = { kubeconfig, "leader-elect": false, "secure-port": 0 };
  start("kube-controller-manager", { ...common, controllers: "statefulset,job,persistentvolume-binder" });
  start("kube-scheduler", common);
  return kubectl;
}
