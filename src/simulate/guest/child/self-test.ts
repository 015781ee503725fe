import * as path from "node:path";
import { fileURLToPath } from "node:url";
import { millisecond, second } from "../../../core/base/units.ts";
import type { Plan } from "../protocol.ts";
import { runPlan } from "../run/run.ts";

const entry = fileURLToPath(new URL("./self-test-host.js", import.meta.url));
const program = { args: [], env: {}, cwd: "/srv", files: {} };

// It avoids `fetch`, which takes longer to load than all the rest.
const source = `import { get } from "node:http";
export default async (sim) => {
  await sim.sleep(100);
  const started = Date.now();
  const response = await new Promise((resolve, reject) => get("http://host/echo", resolve).on("error", reject));
  let body = "";
  for await (const chunk of response) body += chunk;
  return body + " after " + Math.round((Date.now() - started) / 1000) + " s";
};`;
const expected = "/echo after 60 s";

const plan: Plan = {
  name: "self-test",
  hosts: [{ ...program, name: "host", entry, restart: false }],
  metadata: 0,
  client: { ...program, entry: path.join(path.dirname(entry), "self-test-client.js"), source },
  mounts: [path.resolve(entry, "../../../..")],
  duration: millisecond,
  clientWithin: 120 * second,
  faults: {},
  nemesis: {},
};

/** Runs a tiny simulation, to check that this Node.js has the internals that we expect. @returns what failed. */
export async function selfTest(): Promise<string | undefined> {
  const { failure, returned } = await runPlan({ plan, seed: 1 });
  if (failure !== undefined) return `${failure.message}\n${failure.detail}`;
  return returned?.value === expected ? undefined : `expected "${expected}", got "${returned?.value}"`;
}
