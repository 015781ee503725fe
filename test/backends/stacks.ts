/**
 * Each stack has `hosts`, of which `app` listens on port 3000. Its answer must match `expect`, which defaults to
 * "ok". A stack that cannot run has `failure` instead, which its report must match.
 */
import { generateKeyPairSync } from "node:crypto";
import { postgres, redis } from "../../dist/simulate/simulate.js";

const app = (entry, env = {}, rest = {}) => ({ app: { entry: `services/${entry}`, env, ...rest } });
const installed = (entry, args, rest = {}) => ({ app: { entry: `node_modules/${entry}`, args, ...rest } });
export const compiledNest = `.cache/nest-${process.version}`;
const api = "services/mock.js";
export const prismaClient = `.cache/prisma-${process.version}`;
const schema =
  "create table visits (id serial primary key, at timestamptz default now(), tag uuid default gen_random_uuid())";
// Some drivers let a broken connection end the process.
const sql = (DRIVER) => ({
  faults: { crashNode: { every: "2s", hosts: ["db"] }, "postgres.resetAfterCommit": 0.02 },
  hosts: { db: postgres({ schema }), ...app("sql.js", { DRIVER, PRISMA: prismaClient }, { restart: true }) },
  expect: /^ok .*"[\da-f-]{36}"/,
});
const cached = (CLIENT) => ({ hosts: { cache: redis(), ...app("redis.js", { CLIENT }) } });
const sqlite = (DRIVER) => ({ hosts: app("sqlite.js", { DRIVER }), expect: /^ok \d/ });
const fastify = (LOGGER) => ({ hosts: app("fastify.js", { LOGGER, BIND: "0.0.0.0" }) });
const auth = (KIND, KEY?) => ({ hosts: app("auth.js", { KIND, KEY }) });
const privateKey = (type) =>
  generateKeyPairSync(type, { modulusLength: 2048, namedCurve: "P-256" }).privateKey.export({
    type: "pkcs8",
    format: "pem",
  });
const thirdParty = (CLIENT, SCHEME) => ({ hosts: { api, ...app("third-party.js", { CLIENT, SCHEME }) } });
const pouchdb = (...args) => ({
  hosts: installed("pouchdb-server/bin/pouchdb-server", ["--port", "3000", "--host", "0.0.0.0", ...args]),
  request: { path: "/_all_dbs" },
  expect: /_users/,
});
const flow = [
  { id: "t", type: "tab" },
  { id: "a", z: "t", type: "http in", url: "/answer", method: "get", wires: [["b"]] },
  { id: "b", z: "t", type: "function", func: 'msg.payload = "ok"; return msg;', outputs: 1, wires: [["c"]] },
  { id: "c", z: "t", type: "http response", wires: [] },
];

export const stacks = {
  "NestJS from its sources": { hosts: app("nest/src/main.ts") },
  "NestJS, compiled": { hosts: { app: `${compiledNest}/main.js` } },
  "Express with tsconfig paths": { hosts: app("paths/src/main.ts") },
  Fastify: fastify("default"),
  "Fastify with pino-pretty as a transport": fastify("transport"),
  "Fastify with pino-pretty as a stream": fastify("stream"),
  Hono: { hosts: app("hono.ts") },
  pg: sql("pg"),
  "postgres.js": sql("postgres"),
  Knex: sql("knex"),
  Drizzle: sql("drizzle"),
  Kysely: sql("kysely"),
  TypeORM: sql("typeorm"),
  Prisma: sql("prisma"),
  "pg-boss": { ...sql("boss"), accept: ["create_queue()"] },
  "node:sqlite": sqlite("node"),
  "better-sqlite3": sqlite("better"),
  "Knex on SQLite": sqlite("knex"),
  "Drizzle on SQLite": sqlite("drizzle"),
  "Kysely on SQLite": sqlite("kysely"),
  ioredis: cached("ioredis"),
  "node-redis": cached("redis"),
  BullMQ: cached("bullmq"),
  Redlock: cached("redlock"),
  "fetch over HTTPS": thirdParty("fetch", "https"),
  "Stripe over HTTPS": thirdParty("stripe", "https"),
  "axios over HTTP": thirdParty("axios", "http"),
  "jsonwebtoken with HS256": auth("jwt-hs256"),
  "jsonwebtoken with RS256": auth("jwt-rs256", privateKey("rsa")),
  "jsonwebtoken with ES256": auth("jwt-es256", privateKey("ec")),
  "jose with HS256": auth("jose-hs256"),
  "jose with a generated key": auth("jose-generated"),
  bcryptjs: auth("bcryptjs"),
  "Socket.IO": { hosts: app("socket-io.js"), probe: "socket.io", expect: /^ok websocket/ },
  OpenTelemetry: {
    hosts: { api, ...app("otel.cjs", { OTEL_METRICS_EXPORTER: "none", OTEL_LOGS_EXPORTER: "none" }) },
  },
  "prom-client": { hosts: app("prom.js") },
  winston: { hosts: app("winston.js") },
  dotenv: { hosts: app("dotenv/main.js", {}, { cwd: "services/dotenv" }) },
  "KafkaJS without a broker": { hosts: { api, ...app("queue.js", { CLIENT: "kafkajs" }) } },
  "amqplib without a broker": { hosts: { api, ...app("queue.js", { CLIENT: "amqplib" }) } },
  "json-server": {
    hosts: installed("json-server/lib/cli/bin.js", ["db.json", "--host", "0.0.0.0"], {
      files: { "db.json": '{"posts":[]}' },
    }),
    request: {
      path: "/posts",
      method: "POST",
      headers: { "content-type": "application/json" },
      body: '{"title":"ok"}',
    },
    expect: /"ok"/,
  },
  Verdaccio: {
    hosts: installed("verdaccio/bin/verdaccio", ["--config", "config.yaml", "--listen", "0.0.0.0:3000"], {
      files: {
        "config.yaml": "storage: ./storage\npackages:\n  '**':\n    access: $all\n    publish: $all\n",
      },
    }),
    request: { path: "/-/ping" },
    expect: /^{}/,
  },
  "Node-RED": {
    hosts: installed(
      "node-red/red.js",
      ["--port", "3000", "--userDir", ".", "--no-telemetry", "flows.json"],
      { files: { "flows.json": JSON.stringify(flow) } },
    ),
    request: { path: "/answer" },
  },
  "PouchDB Server in memory": pouchdb("--in-memory"),

  "Fastify on localhost": { hosts: app("fastify.js", { LOGGER: "default" }), failure: /of localhost only/ },
  "dotenv without cwd": { hosts: app("dotenv/main.js"), failure: /`cwd:\s"services\/dotenv"`/ },
  bcrypt: { ...auth("bcrypt"), failure: /native addon/ },
  "PouchDB Server on LevelDB": { ...pouchdb(), failure: /uses the native addon .*leveldown/ },
  "y-websocket": {
    hosts: installed("@y/websocket-server/src/server.js", []),
    failure: /uses the native addon .*leveldown/,
  },
  "node:cluster": { hosts: app("cluster.js"), failure: /uses node:child_process.*A host runs one process/s },
  "a worker thread": { hosts: app("worker.js"), failure: /uses node:worker_threads.*one thread/s },
};
