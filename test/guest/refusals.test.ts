import { generateKeyPairSync } from "node:crypto";
import { expect } from "chai";
import { run } from "./support/run.ts";

const key = generateKeyPairSync("ec", { namedCurve: "secp224r1" }).privateKey.export({
  type: "pkcs8",
  format: "pem",
});

const features = [
  ["node:child_process", 'load("child_process").execSync("true")'],
  ["node:child_process", 'load("child_process").spawn("true")'],
  ["node:child_process", 'load("child_process").execSync("uname -m && ./migrate.sh")'],
  ["node:worker_threads", 'new (load("worker_threads").Worker)("", { eval: true })'],
  ["UDP", 'await new Promise((sent) => load("dgram").createSocket("udp4").send("x", 1, sent))'],
  ["TLS with pre-shared keys", 'load("tls").connect({ port: 1, pskCallback() {} })'],
  ["key generation", 'load("crypto").generateKeyPairSync("dsa", { modulusLength: 1024 })'],
  ["randomized signature", 'load("crypto").sign("sha256", Buffer.alloc(1), sim.data)'],
  ["randomized signature", 'load("crypto").createSign("sha256").update("x").sign(sim.data)'],
  ["Atomics.wait", "Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0)"],
  ["locks.request", 'await navigator.locks.request("a", () => {})'],
  ["crypto.setFipsCrypto", 'load("crypto").setFips(true)'],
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
