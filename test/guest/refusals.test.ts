import { generateKeyPairSync } from "node:crypto";
import { expect } from "chai";
import { run } from "./support/run.ts";

const key = generateKeyPairSync("ec", { namedCurve: "P-256" }).privateKey.export({
  type: "pkcs8",
  format: "pem",
});

const features = [
  ["node:child_process", 'load("child_process").execSync("true")'],
  ["node:child_process", 'load("child_process").spawn("true")'],
  ["node:worker_threads", 'new (load("worker_threads").Worker)("", { eval: true })'],
  ["node:vm", 'new (load("vm").Script)("1")'],
  ["node:vm", 'load("vm").runInNewContext("1")'],
  ["UDP", 'load("dgram").createSocket("udp4")'],
  ["TLS with pre-shared keys", 'load("tls").connect({ port: 1, pskCallback() {} })'],
  ["dns.reverse", 'await load("dns").promises.reverse("10.0.0.1")'],
  ["key generation", 'load("crypto").generateKeyPairSync("ed25519")'],
  ["randomized signature", 'load("crypto").sign("sha256", Buffer.alloc(1), sim.data)'],
  ["randomized signature", 'load("crypto").createSign("sha256").update("x").sign(sim.data)'],
  ["fs.watch", 'load("fs").watch(".")'],
  ["Atomics.wait", "Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1)"],
  ["MessageChannel", "new MessageChannel()"],
  ["native addon", 'process.dlopen({}, "addon.node")'],
  ["heap_utils.createHeapSnapshotStream", 'load("v8").getHeapSnapshot()'],
];

describe("what is not simulated fails the run by name, even if the error is caught @slow", () => {
  for (const [feature, code] of features)
    it(`${feature}: ${code}`, async () => {
      const client = `async (sim) => { const load = process.getBuiltinModule; try { ${code}; } catch {} }`;
      const { failure } = await run({ client, data: key });
      expect(failure).to.include({ kind: "refused", host: "client" });
      expect(failure.message).to.include(feature);
    });
});
