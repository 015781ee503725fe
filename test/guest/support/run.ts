import { type ChildProcess, execFileSync, fork } from "node:child_process";
import { once } from "node:events";
import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { fileURLToPath } from "node:url";
import { nodeEnvironment, nodeFlags } from "#simulate/guest/launch";

export const programs = fileURLToPath(new URL("../programs", import.meta.url));

let child: ChildProcess | undefined;

/** Sends one `RunRequest` to a child process that all tests share, or "realms" to count its live realms. */
export async function runRequest(request) {
  child ??= fork(fileURLToPath(new URL("./child.mjs", import.meta.url)), {
    execArgv: [...nodeFlags, "--expose-gc"],
    env: nodeEnvironment,
    serialization: "advanced",
  }).once("exit", () => {
    child = undefined;
  });
  const { channel } = child;
  const abort = new AbortController();
  child.unref();
  channel.ref();
  child.send(request);
  const exited = once(child, "exit", abort).then((how) =>
    Promise.reject(new Error(`the child exited: ${how}`)),
  );
  try {
    return (await Promise.race([once(child, "message", abort), exited]))[0];
  } finally {
    abort.abort();
    channel.unref();
  }
}

function programOf(given) {
  const { entry, ...rest } = typeof given === "string" ? { entry: given } : given;
  return { entry: path.resolve(programs, entry), args: [], env: {}, cwd: "/srv", files: {}, ...rest };
}

/**
 * Simulates one seed. A host or the client is a path relative to `programs`, or part of a `HostPlan`. The
 * client may also be an arrow function or the source of one.
 */
export function run({ hosts = {}, client, data, seed = 1, seconds = 10, request = {}, ...rest }) {
  const isSource = typeof client === "function" || /=>/.test(client);
  const source = `export default ${client}`;
  const plan = {
    name: "test",
    hosts: Object.entries(hosts).map(([name, host]) => ({ name, restart: false, ...programOf(host) })),
    metadata: 0,
    client: { data, ...programOf(isSource ? { entry: "client.mjs", source } : client) },
    mounts: [programs],
    duration: seconds * 1e6,
    clientWithin: 120e6,
    faults: {},
    nemesis: {},
    ...rest,
  };
  return runRequest({ plan, seed, ...request });
}

/** What the client returned. @throws if the run failed. */
export async function returnedBy(options) {
  return passed(await run(options)).returned.value;
}

export function passed(outcome) {
  const { failure } = outcome;
  if (failure !== undefined) throw new Error(`${failure.message}\n${failure.detail}\n${printed(outcome)}`);
  return outcome;
}

export function printed({ timeline }, host?: string) {
  const lines = timeline.filter((event) => event.kind === "log" && (host ?? event.host) === event.host);
  return lines.map(({ text }) => `${text}\n`).join("");
}

/** What a program prints to stdout in an empty working directory: in the real Node.js, and simulated. */
export async function bothOutputs(entry, { args = [], ...options } = {}) {
  const cwd = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-guest-"));
  try {
    const command = [path.resolve(programs, entry), ...args];
    const real = execFileSync(process.execPath, command, { cwd, encoding: "utf8", env: nodeEnvironment });
    const { timeline } = passed(await run({ client: { entry, args }, ...options }));
    return { real, simulated: printed({ timeline: timeline.filter(({ stream }) => stream === "stdout") }) };
  } finally {
    fs.rmSync(cwd, { recursive: true });
  }
}
