import { retry } from "#harness/processes";
import type { Role } from "#prod/platform/process/roles";
import { backUp, destroy, restore } from "./lifecycle/disaster.ts";
import { Fleet, raftRoles } from "./lifecycle/fleet.ts";
import {
  createCertificates,
  grow,
  growNameServers,
  move,
  replaceAll,
  restartAll,
  retire,
  rotateCertificates,
} from "./lifecycle/procedures.ts";
import { createWriters } from "./lifecycle/writers.ts";
import { withProcesses } from "./nodes/on-cluster.ts";
import { ServiceLoad } from "./nodes/service-loads.ts";
import type { Soak, SoakContext, SoakResult } from "./support/soak.ts";

type Step = readonly [name: string, run: (fleet: Fleet) => Promise<unknown>];

const size = 3;

const growing: readonly Step[] = [
  ...[...raftRoles, "broker-proxy" as const].map(
    (role): Step => [`grow: ${role}`, (fleet) => grow(fleet, role, size)],
  ),
  ["grow: name-server", (fleet) => growNameServers(fleet, size)],
  // The fourth lets new ledgers have three copies while one bookie is down.
  ["grow: bookie", (fleet) => grow(fleet, "bookie", size + 1)],
  ["grow: write-proxy", growWriteProxies],
];

const moving: readonly Step[] = [
  ["rotate the CA", rotateCertificates],
  // Bookies and write proxies are not restarted before the whole ensemble has been replaced.
  ...raftRoles.flatMap((role): Step[] => [
    moveStep(role),
    [`replace: ${role}`, (fleet) => replaceAll(fleet, role)],
  ]),
  ...(["bookie", "write-proxy", "broker-proxy"] as const).map(moveStep),
  ["replace: name-server", replaceNameServers],
];

export const soak: Soak = {
  summary:
    "Under load, grows every service from one server, rotates the CA, moves every server, backs up, destroys all disks and restores: no write fails or is lost.",
  usage: "[--dir DIR]",
  optionHelp: ["--dir DIR          parent of the data directories (the system's temporary directory)"],
  run: (context) => withProcesses(context, "lifecycle", (processes) => run(context, new Fleet(processes))),
};

function moveStep(role: Role): Step {
  const moveAll = async (fleet: Fleet): Promise<void> => {
    for (const member of fleet.of(role)) await move(fleet, member);
  };
  return [`move: ${role}`, moveAll];
}

async function growWriteProxies(fleet: Fleet): Promise<void> {
  fleet.quorums = [3, 2];
  await grow(fleet, "write-proxy", size);
  await restartAll(fleet, "write-proxy");
}

async function replaceNameServers(fleet: Fleet): Promise<void> {
  const former = fleet.of("name-server");
  await growNameServers(fleet, 2 * size);
  for (const member of former) await retire(fleet, member);
  await growNameServers(fleet, size);
}

async function startOneOfEach(fleet: Fleet): Promise<void> {
  const first = ["log", "metadata", "name-server"] as const;
  const dependent = ["bookie", "write-proxy", "broker", "broker-proxy"] as const;
  for (const role of [...first, ...dependent]) await fleet.plan(role);
  await createCertificates(fleet, "certs");
  await fleet.startAll(...first);
  await fleet.run("ledger", "format");
  await fleet.run("namespace", "create");
  await fleet.startAll(...dependent);
  await fleet.run("stream", "create", "load");
  for (const topic of ["remoting", "grpc"]) await fleet.run("topic", "create", topic);
}

async function startLoads(fleet: Fleet): Promise<readonly ServiceLoad[]> {
  return Object.entries(await createWriters(fleet)).map(([name, writer]) => {
    const load = new ServiceLoad(name, writer, { pauseMs: 100 });
    fleet.processes.onStop(() => load.close());
    return load;
  });
}

async function run({ progress, short }: SoakContext, fleet: Fleet): Promise<SoakResult> {
  await startOneOfEach(fleet);
  const loads = await startLoads(fleet);
  let required: (readonly number[])[] = [];
  const noteAndBackUp = (): Promise<void> => {
    required = loads.map(({ numbers }) => [...numbers]);
    return backUp(fleet);
  };
  const problems: string[] = [];
  const rows: (string | number)[][] = [];
  const steps: readonly Step[] = [...growing, ...(short ? [] : moving), ["back up", noteAndBackUp]];
  progress.begin("steps", steps.length);
  for (const [name, step] of steps) {
    const startedAt = performance.now();
    await step(fleet);
    await allServed(loads, name);
    for (const { service, errors } of loads) {
      const failed = errors.splice(0);
      if (failed.length > 0)
        problems.push(`${name}: ${failed.length} writes of ${service} failed: ${failed[0]?.message}`);
    }
    rows.push([
      name,
      Math.round(performance.now() - startedAt),
      ...loads.map((load) => longestGap(load, startedAt)),
    ]);
    progress.step(rows.length);
  }
  for (const load of loads) await load.stop().then(() => load.close());
  await destroy(fleet);
  const destroyedAt = performance.now();
  await restore(fleet);
  rows.push(["restore", Math.round(performance.now() - destroyedAt), ...loads.map(() => "")]);
  for (const [n, load] of loads.entries()) {
    const lost = await load.lost(required[n]);
    if (lost.length > 0)
      problems.push(`${load.service} lost ${lost.length} writes, such as number ${lost[0]}`);
  }
  await allServed(await startLoads(fleet), "restore");
  await retry("the restored cluster is not healthy", () => fleet.run("status"));
  const acknowledged = required.flat().length;
  return {
    title: "Milliseconds for each step, and each client's longest wait for an acknowledgement",
    columns: ["step", "time", ...loads.map(({ service }) => service)],
    rows,
    notes: [`${acknowledged} writes were acknowledged before the backup.`],
    figures: { steps: rows.length, acknowledged },
    failures: problems.map((what) => ({ what, replay: "npm run soak -- lifecycle" })),
  };
}

/** Waits until each client has made another write. */
function allServed(loads: readonly ServiceLoad[], step: string): Promise<void> {
  const since = performance.now();
  const check = async (): Promise<void> => {
    const stalled = loads.find(({ servedFrom }) => servedFrom < since);
    if (stalled !== undefined)
      throw new Error(`${stalled.service}: ${stalled.errors.at(-1)?.message ?? "no response"}`);
  };
  return retry(`no write is acknowledged after "${step}"`, check);
}

function longestGap({ acknowledgedAt }: ServiceLoad, since: number): number {
  const times = acknowledgedAt.filter((at) => at > since);
  return Math.round(times.reduce((longest, at, n) => Math.max(longest, at - (times[n - 1] ?? since)), 0));
}
