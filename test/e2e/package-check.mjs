// Installs the package as users do, from a tarball and from a git URL, and runs the simulator, every service, both guides
// and the client from there. Run by .ci/run: `node test/e2e/package-check.mjs`.
import { spawn, spawnSync } from "node:child_process";
import * as fs from "node:fs";
import * as net from "node:net";
import * as os from "node:os";
import * as path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";

const root = path.resolve(path.dirname(fileURLToPath(import.meta.url)), "../..");
const folder = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-package-"));
const basePort = await freeBase();
const peers = [0, 1, 2].map((at) => `n${at}-127.0.0.1:${basePort + at}`).join(";");
const startMsMax = 120_000;
const sessionMsMax = 600_000;
const unpackedBytesMax = 13_000_000;
const nobody = 65_534;

function isFree(port) {
  return new Promise((resolve) => {
    const server = net.createServer();
    server.once("error", () => resolve(false));
    server.listen(port, "127.0.0.1", () => server.close(() => resolve(true)));
  });
}

/** The 26 ports of `dev`, and the three of `start` 1000 above; below those of all other tests. */
async function freeBase() {
  for (let step = process.pid; ; step++) {
    const base = 10_000 + (step % 33) * 30;
    const wanted = [...Array(26).keys(), 1_000, 1_001, 1_002].map((at) => base + at);
    if ((await Promise.all(wanted.map(isFree))).every(Boolean)) return base;
  }
}

function run(what, file, args, options = {}) {
  const begun = performance.now();
  const result = spawnSync(file, args, { encoding: "utf8", cwd: folder, ...options });
  if (result.status !== 0)
    throw new Error(`${what} ended with ${result.status}\n${result.stdout}\n${result.stderr}`);
  console.log(`ok: ${what} (${((performance.now() - begun) / 1_000).toFixed(1)} s)`);
  return result.stdout;
}

/** Checks the size of an installed package, and that it neither has nor names a source map. @returns its files. */
function checkContents(what, project) {
  const installed = path.join(project, "node_modules/quorumlog");
  const files = fs
    .readdirSync(installed, { recursive: true })
    .filter((name) => !name.startsWith("node_modules") && fs.statSync(path.join(installed, name)).isFile())
    .sort();
  let bytes = 0;
  for (const name of files) {
    const content = fs.readFileSync(path.join(installed, name));
    bytes += content.length;
    if (name.endsWith(".map") || /^\/\/# sourceMappingURL=/m.test(content.toString()))
      throw new Error(`${what}: ${name} is a source map, or names one`);
  }
  if (bytes > unpackedBytesMax) throw new Error(`${what}: ${bytes} bytes; the limit is ${unpackedBytesMax}`);
  console.log(`ok: ${what}: ${files.length} files, ${bytes} bytes`);
  return files;
}

/**
 * Runs installed-session.sh in a project, with a read-only node_modules. Root drops to nobody, in namespaces
 * with their own ports and /tmp directories, where any process that is left over ends with the session.
 */
function checkSession(what, project, { withGuides, variables }) {
  const home = fs.mkdtempSync(path.join(folder, "home-"));
  const script = path.join(home, "session.sh");
  fs.copyFileSync(path.join(root, "test/e2e/installed-session.sh"), script);
  const npm = { npm_config_offline: "true", npm_config_update_notifier: "false" };
  const env = { PATH: process.env.PATH, HOME: home, QUORUMLOG_TIMEOUT: "60s", ...npm, ...variables };
  const options = { cwd: project, timeout: sessionMsMax, killSignal: "SIGKILL" };
  const modules = path.join(project, "node_modules");
  spawnSync("chmod", ["-R", "a+rX,a-w", modules]);
  try {
    if (process.getuid() !== 0) {
      const parts = [script, "commands", "dev"];
      run(`${what}: simulator and dev`, "bash", parts, {
        ...options,
        env: { ...env, BASE_PORT: `${basePort}` },
      });
      if (withGuides)
        console.log(`skipped: ${what}: the guides need root, for ports and /tmp directories of their own`);
      return;
    }
    for (const directory of [folder, project]) fs.chmodSync(directory, 0o755);
    fs.chownSync(home, nobody, nobody);
    const inside = [
      "ip link set lo up",
      ...["/tmp/data", "/tmp/rmqstore"].map((one) => `mkdir -p ${one} && mount -t tmpfs none ${one}`),
      // This shell stays as PID 1, to reap the daemons.
      `setpriv --reuid ${nobody} --regid ${nobody} --clear-groups bash "$@"; exit $?`,
    ].join(" && ");
    const namespaces = ["--net", "--mount", "--pid", "--fork", "--mount-proc", "--kill-child"];
    const parts = ["commands", "dev", "daemon", ...(withGuides ? ["streams_guide", "brokers_guide"] : [])];
    const args = [...namespaces, "bash", "-c", inside, "session", script, ...parts];
    run(`${what}, as nobody: ${parts.join(", ")}`, "unshare", args, { ...options, env });
  } finally {
    spawnSync("chmod", ["-R", "u+w", modules]);
  }
}

/** A bundle of the server must run without the package, in both module formats. */
function checkBundles() {
  const flags = { dLegerSelfId: "n0", dLegerPeers: `n0-127.0.0.1:${basePort}`, storePathRootDir: "data" };
  const main = `import { loadConfig, makeLogger, QuorumServer } from "quorumlog/server";
const server = new QuorumServer(loadConfig({ flags: ${JSON.stringify(flags)} }), makeLogger("error", 2));
server.start().then(() => server.stop());
`;
  fs.writeFileSync(path.join(folder, "embedded.js"), main);
  const manual = fs.readFileSync(path.join(root, "docs/start/install.md"), "utf8");
  const [, banner] = /--banner:js="(.*)"/.exec(manual);
  const alone = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-bundle-"));
  try {
    for (const [file, more] of [
      ["main.cjs", []],
      ["main.mjs", ["--format=esm", `--banner:js=${banner}`]],
    ]) {
      const args = [
        "embedded.js",
        "--bundle",
        "--platform=node",
        `--outfile=${path.join(alone, file)}`,
        ...more,
      ];
      run(`esbuild ${file}`, path.join(root, "node_modules/.bin/esbuild"), args);
      run(`the bundle ${file}`, process.execPath, [file], { cwd: alone });
    }
  } finally {
    fs.rmSync(alone, { recursive: true, force: true });
  }
}

async function withCluster(work) {
  // Bypass npx: npm exits with the signal that it forwards, regardless of its child's exit code.
  const program = path.join(folder, "node_modules/.bin/quorumlog");
  const child = spawn(program, ["start", "--base-port", String(basePort)], { cwd: folder });
  let said = "";
  child.stdout.on("data", (bytes) => {
    said += bytes;
  });
  child.stderr.on("data", (bytes) => {
    said += bytes;
  });
  try {
    const until = performance.now() + startMsMax;
    while (!said.includes("What to type next")) {
      if (performance.now() > until || child.exitCode !== null) throw new Error(`no three nodes:\n${said}`);
      await new Promise((resolve) => setTimeout(resolve, 50));
    }
    console.log("ok: quorumlog start");
    work();
  } finally {
    child.kill("SIGTERM");
    await new Promise((resolve) => (child.exitCode !== null ? resolve() : child.once("exit", resolve)));
  }
  if (child.exitCode === 0) console.log("ok: quorumlog start ends cleanly");
  else throw new Error(`quorumlog start ended with ${child.exitCode}:\n${said}`);
}

const client = `
import { LogClient } from "quorumlog";
const client = new LogClient({ peers: ${JSON.stringify(peers)} });
const { index } = await client.append("from a package");
for await (const entry of client.tail({ from: index })) {
  console.log(new TextDecoder().decode(entry.data));
  break;
}
await client.close();
`;

/**
 * Checks the types as a consumer sees them: without Node.js types, and including the package's own
 * declarations.
 */
function checkTypes(project) {
  const tsc = path.join(root, "node_modules/typescript/bin/tsc");
  const imports = {
    "client.ts":
      'import { LogClient } from "quorumlog";\nexport const client: LogClient = new LogClient();\n',
    "all.ts":
      'import { LogClient } from "quorumlog";\nimport { QuorumServer } from "quorumlog/server";\nimport { startCluster } from "quorumlog/testing";\nimport * as sim from "quorumlog/sim";\nimport { simulate } from "quorumlog/simulate";\nimport * as assertions from "quorumlog/assertions";\nexport const all = [LogClient, QuorumServer, startCluster, sim, simulate, assertions];\n',
  };
  for (const [file, text] of Object.entries(imports)) {
    fs.writeFileSync(path.join(project, file), text);
    for (const module of ["commonjs", "nodenext"]) {
      const settings = ["--noEmit", "--strict", "--skipLibCheck", "false", "--target", "es2022"];
      run(`tsc --module ${module} ${file}`, process.execPath, [tsc, ...settings, "--module", module, file], {
        cwd: project,
      });
    }
  }
}

/** A TypeScript host needs every dependency of the module loader. */
function checkSimulate(project) {
  fs.writeFileSync(
    path.join(project, "host.ts"),
    'import { createServer } from "node:http";\ncreateServer((_, response) => response.end("ok" as string)).listen(80);\n',
  );
  fs.writeFileSync(
    path.join(project, "simulate.mjs"),
    'import { simulate } from "quorumlog/simulate";\nawait simulate({ hosts: { a: "./host.ts" }, seeds: 1, client: async () => (await fetch("http://a/")).text(), check: (text) => text === "ok" });\n',
  );
  run("simulate()", process.execPath, ["--enable-source-maps", "simulate.mjs"], { cwd: project });
}

/** The files that a page shows, by the name in their first line. */
function filesIn(page) {
  const blocks = fs.readFileSync(path.join(root, page), "utf8").matchAll(/```[jt]s\n(\/\/ (\S+)\n.+?)```/gs);
  return Object.fromEntries([...blocks].map(([, text, name]) => [name, text]));
}

/**
 * Runs the tests of docs/develop/testing.md, and runner-check.mjs as two parallel files under each test runner. No runner is told
 * to exit, and Jest has the configuration of the manual.
 */
function checkTestRunners() {
  const where = path.join(folder, "runners");
  const write = (name, text) => {
    fs.mkdirSync(path.dirname(path.join(where, name)), { recursive: true });
    fs.writeFileSync(path.join(where, name), text);
  };
  write("package.json", "{}");
  const tarball = fs.readdirSync(folder).find((name) => name.endsWith(".tgz"));
  const jest = ["jest@30", "@babel/preset-env@8", "babel-plugin-transform-import-meta@3"];
  const packages = [`../${tarball}`, ...jest, "mocha@12", "vitest@5"];
  run("npm install jest mocha vitest", "npm", ["install", "--no-audit", "--no-fund", ...packages], {
    cwd: where,
  });
  const temporary = path.join(where, "tmp");
  fs.mkdirSync(temporary);
  const check = (what, args, expected) => {
    const env = { ...process.env, TMPDIR: temporary, NO_COLOR: "1" };
    const output = run(what, process.execPath, args, { cwd: where, env, timeout: sessionMsMax });
    if (!expected.test(output)) throw new Error(`${what} did not run its tests:\n${output}`);
    const left = fs.readdirSync(temporary).filter((name) => name.startsWith("quorumlog"));
    if (left.length > 0) throw new Error(`${what} left ${left}`);
  };
  const shown = filesIn("docs/develop/testing.md");
  for (const [name, text] of Object.entries(shown)) write(name, text);
  const nodeTest = ["--test", "--test-reporter=tap"];
  check("docs/develop/testing.md", [...nodeTest, "jobs.test.mjs", "failover.test.mjs"], /^# pass 2$/m);

  const body = fs.readFileSync(path.join(root, "test/e2e/support/runner-check.mjs"), "utf8");
  const twice = (name, extension, head = "") =>
    ["a", "b"].map((one) => {
      write(`${name}/${one}.test.${extension}`, head + body);
      return `${name}/${one}.test.${extension}`;
    });
  check(
    "node:test",
    [...nodeTest, ...twice("node", "mjs", 'import { it } from "node:test";\n')],
    /^# pass 2$/m,
  );
  const mocha = ["node_modules/mocha/bin/mocha.js", "--timeout", `${sessionMsMax}`];
  check("Mocha", [...mocha, ...twice("mocha", "mjs")], /2 passing/);
  const vitest = ["node_modules/vitest/vitest.mjs", "run", "--globals", `--testTimeout=${sessionMsMax}`];
  check("Vitest", [...vitest, ...twice("vitest", "mjs")], /Tests +2 passed/);
  const runJest = ["node_modules/jest/bin/jest.js", "--json", `--testTimeout=${sessionMsMax}`];
  check("Jest with CommonJS", [...runJest, ...twice("commonjs", "js")], /"numPassedTests":2/);
  const modules = ["--experimental-vm-modules", ...runJest, "--config={}", ...twice("modules", "mjs")];
  check("Jest with ES modules", modules, /"numPassedTests":2/);
  write(
    "client.test.js",
    'import { LogClient } from "quorumlog";\ntest("loads", () => new LogClient().close());\n',
  );
  check("Jest with only a client", [...runJest, "client.test.js"], /"numPassedTests":1/);
}

/** Installs what docs/develop/bullmq.md names, and runs its first program and its NestJS application. */
async function checkBullMq() {
  const cwd = path.join(folder, "bullmq");
  fs.mkdirSync(cwd);
  fs.writeFileSync(path.join(cwd, "package.json"), '{ "type": "module" }');
  for (const [name, text] of Object.entries(filesIn("docs/develop/bullmq.md")))
    fs.writeFileSync(path.join(cwd, name), text);
  const page = fs.readFileSync(path.join(root, "docs/develop/bullmq.md"), "utf8");
  const tarball = fs.readdirSync(folder).find((name) => name.endsWith(".tgz"));
  const packages = [...page.matchAll(/^npm install (.*)$/gm)].flatMap(([, names]) => names.split(" "));
  const wanted = packages.map((name) => (name === "quorumlog" ? `../${tarball}` : name));
  run("npm install bullmq and NestJS", "npm", ["install", "--no-audit", "--no-fund", ...wanted], { cwd });
  const said = run("hello.mjs", process.execPath, ["hello.mjs"], { cwd, timeout: sessionMsMax });
  if (said !== "sent to ada@example.com\n") throw new Error(`hello.mjs printed ${JSON.stringify(said)}`);

  run("compile main.ts", "npx", /^npx (tsc .*)$/m.exec(page)[1].split(" "), { cwd });
  const env = { ...process.env, PORT: String(basePort) };
  const child = spawn(process.execPath, ["main.js"], { cwd, env, stdio: ["ignore", "ignore", "inherit"] });
  const exited = new Promise((resolve) => child.once("exit", resolve));
  const until = async (route, options, isDone) => {
    for (const end = Date.now() + startMsMax; Date.now() < end; await sleep(100)) {
      const response = await fetch(`http://127.0.0.1:${basePort}${route}`, options).catch(() => undefined);
      const text = response?.ok ? await response.text() : "";
      if (isDone(text)) return;
    }
    throw new Error(`the NestJS application did not answer ${route} as expected`);
  };
  try {
    await until("/signups/grace", { method: "POST" }, (text) => text === "2");
    await until("/queues/api/queues?activeQueue=mail&status=completed", {}, (text) =>
      text.includes("sent to grace"),
    );
    await until("/queues", {}, (text) => text.includes("<html"));
    child.kill("SIGTERM");
    if ((await Promise.race([exited, sleep(startMsMax, "no exit", { ref: false })])) !== 0)
      throw new Error("the NestJS application did not exit cleanly");
    console.log("ok: NestJS and Bull Board");
  } finally {
    child.kill("SIGKILL");
  }
}

/**
 * Installs the package from a repository instead of a tarball, and checks a checkout without development
 * dependencies.
 */
function checkSources(packed) {
  const where = path.join(folder, "from-git");
  fs.mkdirSync(where);
  fs.writeFileSync(path.join(where, "package.json"), '{ "type": "module" }');
  run(
    "npm install git+file:",
    "npm",
    ["install", "--no-audit", "--no-fund", "--allow-git=root", `git+file://${root}`],
    {
      cwd: where,
    },
  );
  run(
    'require("quorumlog") from git',
    process.execPath,
    ["-e", 'new (require("quorumlog").LogClient)().close()'],
    {
      cwd: where,
    },
  );
  const files = checkContents("from git", where);
  // Uncommitted changes reach only the tarball.
  const isCommitted = run("git status", "git", ["status", "--porcelain"], { cwd: root }) === "";
  const differing = [...files, ...packed].filter((name) => files.includes(name) !== packed.includes(name));
  if (isCommitted && differing.length > 0)
    throw new Error(`in only one of the two packages: ${differing.join(", ")}`);
  checkTypes(where);
  checkSimulate(where);
  // It has the same files as the tarball, so the guides are not repeated.
  checkSession("from git", where, { withGuides: false });
  const checkout = path.join(folder, "checkout");
  run("git clone", "git", ["clone", "--quiet", "--depth", "1", `file://${root}`, checkout]);
  run("npm ci --omit=dev", "npm", ["ci", "--omit=dev", "--no-audit", "--no-fund"], { cwd: checkout });
}

try {
  run("npm pack", "npm", ["pack", "--pack-destination", folder, root], {
    cwd: root,
  });
  const filename = fs.readdirSync(folder).find((name) => name.endsWith(".tgz"));
  fs.writeFileSync(
    path.join(folder, "package.json"),
    JSON.stringify({ name: "user", private: true, type: "module" }),
  );
  run("npm install --omit=dev", "npm", ["install", "--omit=dev", "--no-audit", "--no-fund", `./${filename}`]);
  const packed = checkContents("from the tarball", folder);
  checkSession("from the tarball", folder, { withGuides: true, variables: { RUN_MANUAL: "1" } });
  checkBundles();
  fs.writeFileSync(path.join(folder, "client.js"), client);
  fs.writeFileSync(
    path.join(folder, "sim.js"),
    'import * as sim from "quorumlog/sim";\nif (Object.keys(sim).length === 0) process.exit(1);\n',
  );
  run('import "quorumlog/sim"', process.execPath, ["sim.js"]);
  checkSimulate(folder);
  fs.writeFileSync(
    path.join(folder, "server.js"),
    'import { loadConfig, QuorumServer } from "quorumlog/server";\nif (!loadConfig || !QuorumServer) process.exit(1);\n',
  );
  run('import "quorumlog/server"', process.execPath, ["server.js"]);
  checkTypes(folder);
  checkTestRunners();
  await checkBullMq();
  checkSources(packed);
  await withCluster(() => {
    run("npx quorumlog log append", "npx", [
      "quorumlog",
      "log",
      "append",
      "--data",
      "hello",
      "--peers",
      peers,
    ]);
    run("npx quorumlog log status", "npx", ["quorumlog", "log", "status", "--peers", peers]);
    const said = run('import { LogClient } from "quorumlog"', process.execPath, ["client.js"]);
    if (said !== "from a package\n") throw new Error(`the client read ${JSON.stringify(said)}`);
  });
} finally {
  fs.rmSync(folder, { recursive: true, force: true });
}
