// Compiles the project to dist only if a source has changed since the last successful build. Builds are
// serialized: a second caller waits for the first. All messages go to stderr, because stdout is for data.
//
// Checking the types takes longer than the rest, so the build during an installation skips it. Every other
// build checks them, and with `--check` a dist whose types were not checked counts as out of date.
import { spawn } from "node:child_process";
import * as fs from "node:fs";
import * as path from "node:path";
import { fileURLToPath } from "node:url";
import { ignoreRules } from "./package-contents.mjs";
import { recordCommit } from "./record-commit.mjs";

const root = path.resolve(path.dirname(fileURLToPath(import.meta.url)), "..");
const buildDir = path.join(root, "dist/.build");
const stampPath = path.join(buildDir, "stamp.json");
const ignorePath = path.join(root, "dist/.npmignore");
const tsc = path.join(root, "node_modules/typescript/bin/tsc");
/** Its mtime tells `build-if-changed.sh` when dist was last up to date. It is absent after a failed build. */
const asOfPath = path.join(buildDir, "as-of");
const lockPath = path.join(buildDir, "lock");
const lockHeartbeatMs = 1_000;
const lockSilenceMsMax = 15_000;
const lockPollMs = 50;
/** File timestamps may lag the clock by this much. */
const fileClockMs = 20;

/** Each source folder's output directory under dist. */
const outputs = {
  "src/": "",
  "scenarios/": "scenarios/",
  "tools/": "tools/",
  "bench/": "bench/",
  "examples/": "examples/",
  "test/soak/": "soak/",
};
/** These also get a CommonJS form, for loaders that cannot require an ES module. */
const commonJsInputs = ["src/simulate/assertions.ts", "src/simulate/commonjs-entry.ts"];
/** Only these have source maps, for `quorumlog sim --coverage`. */
const isMapped = (name) => name.startsWith("src/core/");
const rootInputs = [
  "package.json",
  "package-lock.json",
  "tsconfig.json",
  "tsconfig.base.json",
  "scripts/build.mjs",
  "scripts/package-contents.mjs",
];

const isInstalling = process.env.npm_lifecycle_event === "prepare";
const needsCheck = process.argv[2] === "--check";

const say = (text) => process.stderr.write(`build: ${text}\n`);

/** Every input as `path -> "mtime:size"`, in a fixed order. */
function inputs() {
  const found = {};
  const add = (name) => {
    const stat = fs.statSync(path.join(root, name), { throwIfNoEntry: false });
    if (stat?.isFile()) found[name] = `${stat.mtimeMs}:${stat.size}`;
  };
  const walk = (folder) => {
    const full = path.join(root, folder);
    if (!fs.existsSync(full)) return;
    for (const item of fs.readdirSync(full, { withFileTypes: true })) {
      const name = `${folder}${item.name}`;
      if (item.isDirectory()) walk(`${name}/`);
      else if (/\.(ts|proto|json)$/.test(name) && !name.endsWith(".test.ts")) add(name);
    }
  };
  for (const name of rootInputs) add(name);
  for (const folder of Object.keys(outputs)) walk(folder);
  return found;
}

function outputBase(name) {
  const folder = Object.keys(outputs).find((prefix) => name.startsWith(prefix));
  return folder === undefined
    ? undefined
    : path.join(root, "dist", outputs[folder], name.slice(folder.length));
}

/** The files that one input produces in dist. */
function outputsOf(name) {
  if (name === "package.json") return [ignorePath];
  const base = outputBase(name);
  if (base === undefined || name.endsWith(".d.ts") || name.endsWith(".json")) return [];
  if (name.endsWith(".proto")) return [base];
  const stem = base.slice(0, -".ts".length);
  const commonJs = commonJsInputs.includes(name) ? [`${stem}.cjs`, `${stem}.d.cts`] : [];
  return [`${stem}.js`, `${stem}.d.ts`, ...commonJs, ...(isMapped(name) ? [`${stem}.js.map`] : [])];
}

function readStamp() {
  try {
    return JSON.parse(fs.readFileSync(stampPath, "utf8"));
  } catch {
    return undefined; // Missing, or torn by a crash: either way we must build.
  }
}

const isComplete = (name) => outputsOf(name).every((file) => fs.existsSync(file));

function upToDate(now) {
  const stamp = readStamp();
  const names = Object.keys(now);
  if (stamp?.good !== true || Object.keys(stamp.inputs).length !== names.length) return false;
  if (needsCheck && stamp.checked !== true) return false;
  return names.every((name) => stamp.inputs[name] === now[name] && isComplete(name));
}

/** Records the inputs of dist. `good` is false until the build has succeeded. */
function writeStamp(good, now) {
  fs.writeFileSync(`${stampPath}.new`, JSON.stringify({ good, checked: !isInstalling, inputs: now }));
  fs.renameSync(`${stampPath}.new`, stampPath);
}

/** @param begun a time in milliseconds before the inputs were read, so that any later change is newer. */
function noteAsOf(begun) {
  const asOf = (begun - fileClockMs) / 1_000;
  try {
    fs.writeFileSync(asOfPath, "");
    fs.utimesSync(asOfPath, asOf, asOf);
  } catch {
    // In a read-only working copy, every command runs this script to check for changes.
  }
}

function ownerIsAlive(owner) {
  const stat = fs.statSync(lockPath, { throwIfNoEntry: false });
  if (stat === undefined || Date.now() - stat.mtimeMs > lockSilenceMsMax) return false;
  try {
    process.kill(owner, 0);
    return true;
  } catch (error) {
    return error.code === "EPERM";
  }
}

/** Takes the lock atomically (a hard link appears with its content), or returns the pid that holds it. */
function tryLock() {
  const mine = `${lockPath}.${process.pid}`;
  fs.writeFileSync(mine, String(process.pid));
  try {
    fs.linkSync(mine, lockPath);
    return undefined;
  } catch (error) {
    if (error.code !== "EEXIST") throw error;
    try {
      return Number(fs.readFileSync(lockPath, "utf8"));
    } catch {
      return 0; // Released between the two calls.
    }
  } finally {
    fs.rmSync(mine, { force: true });
  }
}

/** Removes a dead owner's lock. If a new owner's lock was moved by mistake, it is restored. */
function breakLock(owner) {
  const aside = `${lockPath}.stale.${process.pid}`;
  try {
    fs.renameSync(lockPath, aside);
    if (Number(fs.readFileSync(aside, "utf8")) !== owner) fs.linkSync(aside, lockPath);
    else say(`removed the stale lock of process ${owner}`);
  } catch (error) {
    if (error.code !== "ENOENT" && error.code !== "EEXIST") throw error;
  } finally {
    fs.rmSync(aside, { force: true });
  }
}

async function withLock(work) {
  fs.mkdirSync(buildDir, { recursive: true });
  for (let told = false; ;) {
    const owner = tryLock();
    if (owner === undefined) break;
    if (owner > 0 && !ownerIsAlive(owner)) breakLock(owner);
    else if (!told) {
      say(`waiting for the build of process ${owner}`);
      told = true;
    }
    await new Promise((resolve) => setTimeout(resolve, lockPollMs));
  }
  const release = () => fs.rmSync(lockPath, { force: true });
  const heartbeat = setInterval(() => {
    const now = new Date();
    fs.utimes(lockPath, now, now, () => {}); // A lock that vanished needs no heartbeat.
  }, lockHeartbeatMs);
  try {
    return await work();
  } finally {
    clearInterval(heartbeat);
    release();
  }
}

function compile(force) {
  if (!fs.existsSync(tsc)) {
    say("typescript is not installed: run `npm ci` first");
    return Promise.resolve(1);
  }
  const flags = [...(force ? ["--force"] : []), ...(isInstalling ? ["--noCheck"] : [])];
  const child = spawn(process.execPath, [tsc, "--build", ...flags], {
    cwd: root,
    // The compiler is written in Go. Fewer garbage collections save CPU time.
    env: { GOGC: "400", ...process.env },
    stdio: ["ignore", 2, 2],
  });
  const stop = () => child.kill();
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) {
    process.once(signal, stop);
    // `run.mjs` continues in this process.
    child.once("close", () => process.off(signal, stop));
  }
  return new Promise((resolve, reject) => {
    child.once("error", reject);
    child.once("close", (code) => resolve(code ?? 1));
  });
}

/** The dependencies that are not installed in their pinned version, as after a pull that changed them. */
function stalePackages() {
  const manifest = (folder) => {
    const file = path.join(root, folder, "package.json");
    return fs.existsSync(file) ? JSON.parse(fs.readFileSync(file, "utf8")) : {};
  };
  const { dependencies, devDependencies } = manifest(".");
  return Object.entries({ ...dependencies, ...devDependencies })
    .filter(([name, version]) => /^\d/.test(version) && manifest(`node_modules/${name}`).version !== version)
    .map(([name]) => name);
}

/** Embeds the .proto files that servers load in a module, because a bundler does not copy data files. */
function embedProtos() {
  const directory = path.join(root, "src/prod/proto");
  const names = ["health", "quorumlog", "rocketmq"];
  const texts = names.map((name) => [name, fs.readFileSync(path.join(directory, `${name}.proto`), "utf8")]);
  const source = `// Generated by scripts/build.mjs. Do not edit.
export const protoSources: Readonly<Record<"${names.join('" | "')}", string>> =
${JSON.stringify(Object.fromEntries(texts), null, 2)};
`;
  const file = path.join(directory, "sources.ts");
  if (!fs.existsSync(file) || fs.readFileSync(file, "utf8") !== source) fs.writeFileSync(file, source);
}

/** The package has no source maps, and test runners warn about a comment that names a missing one. */
function removeMapComment(file) {
  const code = fs.readFileSync(file, "utf8");
  const at = code.lastIndexOf("//# sourceMappingURL=");
  if (at >= 0) fs.writeFileSync(file, code.slice(0, at));
}

/** What the compiler does not do: prepare for packing, copy the .proto files, write CommonJS, and make the CLI executable. */
async function finish(now) {
  for (const name of Object.keys(now).filter(isMapped))
    for (const file of outputsOf(name)) if (file.endsWith(".js")) removeMapComment(file);
  fs.writeFileSync(ignorePath, ignoreRules(root));
  for (const name of commonJsInputs.filter((input) => input in now)) {
    const { transform } = await import("sucrase");
    const [, types, commonJs, commonJsTypes] = outputsOf(name);
    const options = { transforms: ["typescript", "imports"], disableESTransforms: true };
    fs.writeFileSync(commonJs, transform(fs.readFileSync(path.join(root, name), "utf8"), options).code);
    fs.copyFileSync(types, commonJsTypes);
  }
  for (const name of Object.keys(now).filter((input) => input.endsWith(".proto"))) {
    const [target] = outputsOf(name);
    fs.mkdirSync(path.dirname(target), { recursive: true });
    fs.copyFileSync(path.join(root, name), target);
  }
  const program = path.join(root, "dist/cli/quorumlog.js");
  if (fs.existsSync(program)) fs.chmodSync(program, 0o755);
}

/** Removes outputs without a source from dist, so that a deleted module cannot be imported by accident. */
function sweep(now) {
  const wanted = new Set(Object.keys(now).flatMap(outputsOf)).add(path.join(root, "dist/version.json"));
  const walk = (folder) => {
    for (const item of fs.readdirSync(folder, { withFileTypes: true })) {
      const full = path.join(folder, item.name);
      if (full === buildDir) continue;
      if (item.isDirectory()) {
        walk(full);
        if (fs.readdirSync(full).length === 0) fs.rmdirSync(full);
      } else if (!wanted.has(full)) fs.rmSync(full);
    }
  };
  walk(path.join(root, "dist"));
}

/** @returns whether dist is up to date. */
function isBuilt() {
  const begun = Date.now();
  if (!upToDate(inputs())) return false;
  noteAsOf(begun);
  return true;
}

async function build() {
  if (isBuilt()) return 0;
  embedProtos();
  const started = Date.now();
  const now = inputs();
  // The compiler trusts its build info, so only --force recreates deleted outputs.
  const last = readStamp()?.inputs ?? {};
  const force = Object.keys(now).some((name) => last[name] === now[name] && !isComplete(name));
  fs.rmSync(asOfPath, { force: true });
  writeStamp(false, now);
  sweep(now);
  const code = await compile(force);
  if (code !== 0) {
    say("failed");
    const stale = fs.existsSync(tsc) ? stalePackages() : [];
    if (stale.length > 0) say(`missing or outdated in node_modules: ${stale.join(", ")}. Run \`npm ci\`.`);
    return code;
  }
  await finish(now);
  writeStamp(true, now);
  noteAsOf(started);
  say(`done in ${Date.now() - started} ms`);
  return 0;
}

// npm runs `prepare` after every install, including one without the compiler (`--omit=dev`).
const isSpared = isInstalling && !fs.existsSync(tsc);
process.exitCode = isSpared || isBuilt() ? 0 : await withLock(build);
if (!isSpared && process.exitCode === 0) recordCommit(root);
