import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";

const file = (name) => fileURLToPath(new URL(`../${name}`, import.meta.url));
const numbers = file("support/numbers.js");
const check = ({ lost }) => assert.deepEqual(lost, [], "acknowledged writes were lost");

const store = (name, faults) => ({
  hosts: { a: { entry: file("packages/store.js"), args: [name] } },
  client: numbers,
  faults,
  seconds: 3,
  check,
});

const selfServing = (name) => ({
  hosts: { a: { entry: file(`packages/${name}`), args: ["serve"] } },
  client: file(`packages/${name}`),
  faults: { crashNode: "2s" },
  seconds: 4,
  check,
});

const antietcdHosts = Object.fromEntries(
  ["a", "b", "c"].map((id) => {
    const cluster = "a=http://a:2379,b=http://b:2379,c=http://c:2379";
    const args = `--port 2379 --data data.gz --stale_read 0 --logs cluster --cluster_key k --cluster ${cluster}`;
    const entry = file("packages/node_modules/antietcd/antietcd-app.js");
    return [id, { entry, args: [...args.split(" "), "--node_id", id] }];
  }),
);

/** Only writes. Whether antietcd keeps them is not the subject. */
async function antietcdClient(sim) {
  let acknowledged = 0;
  for (let n = 1; sim.faulty; n++, await sim.sleep(sim.data)) {
    const response = await fetch(`http://${"abc"[Math.floor(Math.random() * 3)]}:2379/v3/kv/put`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ key: btoa(`/k/${n}`), value: btoa("v") }),
      signal: AbortSignal.timeout(1_000),
    }).catch(() => undefined);
    if (response?.ok) acknowledged += 1;
  }
  return { acknowledged, lost: [] };
}

async function zookeeperClient(sim) {
  const { createClient } = await import("node-zookeeper-client");
  let client;
  const connect = () => {
    client = createClient("metadata0:2181,metadata1:2181,metadata2:2181").once("expired", connect);
    client.connect();
  };
  connect();
  const call = (name, path) =>
    Promise.race([
      sim.sleep(2_000),
      new Promise((resolve) => client[name](path, (_, value) => resolve(value))),
    ]);
  const created = [];
  for (let n = 1; sim.faulty; n++, await sim.sleep(100))
    if (await call("create", `/n${n}`)) created.push(`n${n}`);
  for (;;) {
    await sim.sleep(5_000);
    const kept = await call("getChildren", "/");
    if (kept) return { acknowledged: created.length, lost: created.filter((name) => !kept.includes(name)) };
  }
}

/** Packages under faults that they survive. Each client returns `{ acknowledged, lost }`. */
export const packages = {
  "express and fastify": {
    hosts: { a: file("packages/fastify.js"), store: file("packages/express.cjs") },
    client: numbers,
    faults: { crashNode: "2s", powerLoss: "3s", partition: "3s" },
    seconds: 4,
    check,
  },
  ws: selfServing("ws.js"),
  "@grpc/grpc-js": selfServing("grpc.cjs"),
  "node-zookeeper-client": {
    hosts: {},
    metadata: 3,
    client: zookeeperClient,
    faults: { crashNode: "3s", partition: "4s" },
    seconds: 8,
    check,
  },
  antietcd: { hosts: antietcdHosts, client: antietcdClient, data: 200, seconds: 3 },
  lowdb: store("lowdb", { crashNode: "1.5s" }),
  "write-file-atomic": store("write-file-atomic", { crashNode: "1.5s" }),
  "@seald-io/nedb": store("nedb", { crashNode: "1.5s" }),
};

/** Packages under faults that they do not survive, each with the message of the failure and a seed that shows it. */
export const packageBugs = {
  antietcd: [
    /BUG: revision \d+ not locked/,
    {
      hosts: antietcdHosts,
      client: antietcdClient,
      data: 30,
      faults: { partition: "2s", crashNode: "2s", "disk.syncMax": "30ms", "network.latencyMax": "20ms" },
      seconds: 2,
      seeds: 100,
    },
    20,
  ],
  lowdb: [/a exited with code 1: SyntaxError/, store("lowdb", { powerLoss: "1.5s" }), 2],
};

/** Services with one bug each, which the variable FIXED removes. */
export const bugs = {
  "a missing directory sync": [
    /acknowledged writes were lost/,
    {
      hosts: { a: file("services/notes.js") },
      client: numbers,
      faults: { powerLoss: "600ms" },
      seconds: 1,
      check,
    },
  ],
  "a retry that is applied twice": [
    /charged twice/,
    {
      hosts: { shop: file("services/payments.js"), bank: file("services/payments.js") },
      faults: { partition: "1s", pause: "1s" },
      seconds: 1.5,
      async client(sim) {
        for (let n = 1; sim.faulty; n++, await sim.sleep(100))
          await fetch(`http://shop/${n}`, { signal: AbortSignal.timeout(500) }).catch(() => {});
        await sim.sleep(5_000);
        return (await fetch("http://bank/")).json();
      },
      check: (charges) => assert.equal(new Set(charges).size, charges.length, "an order was charged twice"),
    },
  ],
  "a framing error": [
    /the lengths differ/,
    {
      hosts: { a: file("services/lines.js") },
      async client() {
        const socket = (await import("node:net")).connect(7, "a");
        const responses = (await import("node:readline")).createInterface(socket)[Symbol.asyncIterator]();
        const lengths = [];
        for (const line of ["one", "three", "seventeen"]) {
          socket.write(`${line}\n`);
          lengths.push(Number((await responses.next()).value));
        }
        return lengths;
      },
      check: (lengths) => assert.deepEqual(lengths, [3, 5, 9], "the lengths differ"),
    },
  ],
};
