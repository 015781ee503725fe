import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { projectRoot } from "./sources.ts";

/** A counter in memory. `POST /add` returns the new count, and other paths misbehave as they say. */
const counter = `const http = require("node:http");
let count = 0;
function spin() { for (;;); }
function tick() { process.nextTick(tick); }
http.createServer((request, response) => {
  if (request.url === "/spin") spin();
  if (request.url === "/tick") tick();
  if (request.url === "/leak") for (const all = []; ; ) all.push(new Array(100000).fill(1.5));
  if (request.url === "/add") count += 1;
  response.end(String(count));
}).listen(80, () => console.log("\\x1b[31m<b>listening</b>\\x07"));
`;

/** A client module that adds to the counter during the faults, or requests `sim.data` once. */
const client = `import { get } from "node:http";
const ask = (path) => new Promise((resolve) => {
  const request = get("http://a" + path, { agent: false, timeout: 400 }, (response) => response.on("data", (data) => resolve(Number(data))));
  request.on("timeout", () => request.destroy()).on("error", () => resolve(undefined));
});
export default async (sim) => {
  if (sim.data !== undefined) return sim.sleep(250).then(() => ask(sim.data));
  let acked = 0;
  for (; sim.faulty; await sim.sleep(200)) if ((await ask("/add")) !== undefined) acked += 1;
  await sim.sleep(100);
  return { acked, count: await ask("/") };
};
`;

/** Creates a project that has quorumlog installed, `counter.cjs`, `client.mjs` and these files. */
export function createProject(files: Readonly<Record<string, string>> = {}): string {
  const root = fs.realpathSync(fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-simulate-")));
  const all = { "package.json": "{}", "counter.cjs": counter, "client.mjs": client, ...files };
  for (const [name, text] of Object.entries(all)) {
    fs.mkdirSync(path.dirname(path.join(root, name)), { recursive: true });
    fs.writeFileSync(path.join(root, name), text);
  }
  fs.mkdirSync(path.join(root, "node_modules"), { recursive: true });
  try {
    // On Windows, only a junction needs no privilege.
    fs.symlinkSync(projectRoot, path.join(root, "node_modules/quorumlog"), "junction");
  } catch (error) {
    // Wine has no links at all.
    if (error.code !== "ENOTSUP") throw error;
  }
  return root;
}
