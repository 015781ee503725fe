// Prints properties that hold for any process, whatever its machine.
const buffer = require("node:buffer");
const crypto = require("node:crypto");
const { once } = require("node:events");
const fs = require("node:fs");
const http = require("node:http");
const os = require("node:os");
const perf = require("node:perf_hooks");
const { setTimeout: sleep } = require("node:timers/promises");
const util = require("node:util");
const v8 = require("node:v8");

const { log } = console;

/** Names the arrays and plain objects in a value that would not equal a literal. */
function foreignParts(value, path) {
  if (typeof value !== "object" || value === null || ArrayBuffer.isView(value)) return [];
  const type = Object.getPrototypeOf(value)?.constructor;
  if (/^(Object|Array|Map|Date)$/.test(type?.name) && type !== globalThis[type.name]) return [path];
  return Object.entries(value).flatMap(([key, part]) => foreignParts(part, `${path}.${key}`));
}

async function values() {
  const server = http.createServer((_, response) => response.end()).listen(0, "127.0.0.1");
  await once(server, "listening");
  const [response] = await once(
    http.get({ host: "127.0.0.1", port: server.address().port, agent: false }),
    "response",
  );
  const { publicKey } = crypto.generateKeyPairSync("ec", { namedCurve: "P-256" });
  const results = {
    buffer: [Buffer.of(1).toJSON(), [...Buffer.of(1).entries()], buffer.constants],
    crypto: [
      crypto.getHashes(),
      crypto.getCiphers(),
      crypto.getCurves(),
      crypto.getCipherInfo("aes-128-cbc"),
    ],
    key: [publicKey.export({ format: "jwk" }), publicKey.asymmetricKeyDetails],
    http: [response.rawHeaders, response.headers, http.METHODS, server.address()],
    os: [os.cpus(), os.loadavg(), os.networkInterfaces(), os.userInfo(), os.constants],
    process: [
      process.versions,
      process.config,
      process.features,
      process.report.getReport(),
      process.getgroups(),
    ],
    util: [
      util.parseEnv("A=1"),
      util.getSystemErrorMap(),
      util.getSystemErrorMap().get(-2),
      util.getCallSites(),
    ],
    v8: [v8.getHeapSpaceStatistics(), structuredClone(new Error("", { cause: [] })).cause],
    others: [perf.constants, require("node:tls").rootCertificates, require("node:sea").isSea()],
    dns: await require("node:dns").promises.lookup("localhost", { all: true }),
  };
  log(foreignParts(results, ""), util.isDeepStrictEqual(Buffer.of(1).toJSON().data, [1]));
  log(util.getCallSites()[0].functionName);
  response.resume();
  server.close();
}

async function figures() {
  const delay = perf.monitorEventLoopDelay({ resolution: 1 });
  delay.enable();
  do await sleep(20);
  while (delay.count === 0 && performance.now() < 60_000);
  const { rss, heapUsed, heapTotal } = process.memoryUsage();
  const heap = v8.getHeapStatistics();
  log(heapUsed < heapTotal, heapTotal < heap.heap_size_limit, rss < os.totalmem(), heap.used_heap_size > 0);
  log(
    v8.getHeapSpaceStatistics().some((space) => space.space_used_size > 0),
    process.resourceUsage().maxRSS > 0,
  );
  log(process.cpuUsage().user > 0, os.cpus()[0].times.idle > 0, os.uptime() > process.uptime());
  const { utilization } = performance.eventLoopUtilization();
  log(delay.mean > 0, delay.min <= delay.max, utilization > 0 && utilization <= 1);
  log(typeof process.report.getReport().header.glibcVersionRuntime, process.kill(process.pid, "SIGWINCH"));
}

async function files() {
  fs.writeFileSync("upload", "contents");
  const blob = await fs.openAsBlob("upload", { type: "text/plain" });
  log(blob.size, blob.type, await blob.slice(3).text());
  const url = URL.createObjectURL(blob);
  log(buffer.resolveObjectURL(url).size, URL.revokeObjectURL(url), buffer.resolveObjectURL(url));
  fs.writeFileSync("settings.js", "exports.port = require('./port');");
  fs.writeFileSync("port.json", "80");
  fs.writeFileSync("plugin.mjs", "export { port } from './settings.js';");
  log(require(`${process.cwd()}/settings`), (await import(`${process.cwd()}/plugin.mjs`)).port);
}

async function webAssembly() {
  const bytes = Uint8Array.of(0, 97, 115, 109, 1, 0, 0, 0);
  const response = new Response(bytes, { headers: { "content-type": "application/wasm" } });
  const { module, instance } = await WebAssembly.instantiateStreaming(response);
  log(module instanceof WebAssembly.Module, instance instanceof WebAssembly.Instance);
  log(module !== (await WebAssembly.compile(bytes)), (await WebAssembly.instantiate(module)).exports);
  log(
    await WebAssembly.compile(bytes.subarray(1)).catch((error) => error instanceof WebAssembly.CompileError),
  );
}

void values().then(figures).then(files).then(webAssembly);
