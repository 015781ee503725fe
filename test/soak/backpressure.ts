import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { retry } from "#harness/processes";
import { type LogGroup, startLogGroup } from "#harness/servers/log-group";
import { Processes } from "#harness/servers/processes";
import { AckLoad } from "./nodes/ack-load.ts";
import { stalledCalls } from "./nodes/grpc-pressure.ts";
import {
  applyPressure,
  idle,
  neverConsumed,
  neverReading,
  nothing,
  type PressureResult,
  stoppedFollower,
} from "./nodes/pressure.ts";
import {
  integerOption,
  type Soak,
  type SoakContext,
  type SoakFailure,
  type SoakResult,
} from "./support/soak.ts";

/**
 * The memory bound in docs/reference/limits.md for a node with default limits and this many misbehaving clients.
 */
const residentMiBMax = 640;
/** Other clients must make progress: the longest allowed gap between two acknowledgements. */
const gapMsMax = 2_000;
const readersMax = 4;
const callersMax = 8;
const largeBytes = 4 * 1_024 * 1_024;

export const soak: Soak = {
  summary:
    "A paused follower, clients that never read, stalled gRPC calls, unconsumed tails, 2,000 idle connections: memory stays bounded and other clients make progress.",
  usage: "[--seconds N] [--connections N] [--in-flight N]",
  optionHelp: [
    "--seconds N        duration of each kind of pressure (60; --short 3), at least 1",
    "--connections N    idle connections (2000; --short 100), at least 1",
    "--in-flight N      appends in flight (256), at least 1",
  ],
  run,
};

async function run({ values, short, progress, onStop }: SoakContext): Promise<SoakResult> {
  const seconds = integerOption(values, "seconds", short ? 3 : 60, 1);
  const connections = integerOption(values, "connections", short ? 100 : 2_000, 1);
  const inFlight = integerOption(values, "in-flight", 256, 1);
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-backpressure-"));
  const cluster = await startLogGroup(new Processes(directory));
  const load = new AckLoad(cluster.peers, inFlight, 1_024);
  onStop(() => void Promise.all([cluster.stop(), load.stop()]));
  try {
    await load.next(-1, 20_000);
    const leader = await cluster.leader();
    const address = addressOf(cluster, leader.id);
    const large = await load.client.append(new Uint8Array(largeBytes));
    const pressures = [
      nothing(),
      stoppedFollower(cluster, leader),
      neverReading(address, readersMax),
      stalledCalls(address, large.index, callersMax),
      neverConsumed(load.client, 16),
      idle([address], connections),
    ];
    const pressed: PressureResult[] = [];
    for (const pressure of pressures)
      pressed.push(await applyPressure(pressure, { cluster, load, seconds, progress }));
    const still = await retry("the leader", () => cluster.leader());
    return resultOf(pressed, { seconds, inFlight, moved: still !== leader, faults: [...load.faults] });
  } finally {
    await load.stop();
    await cluster.stop();
    fs.rmSync(directory, { recursive: true, force: true });
  }
}

function addressOf(cluster: LogGroup, id: string): string {
  const found = cluster.peers.split(";").find((peer) => peer.startsWith(`${id}-`));
  return found?.slice(id.length + 1) ?? "";
}

interface RunConditions {
  readonly seconds: number;
  readonly inFlight: number;
  readonly moved: boolean;
  readonly faults: readonly (readonly [string, number])[];
}

function resultOf(pressed: readonly PressureResult[], circumstances: RunConditions): SoakResult {
  const failures: SoakFailure[] = [];
  const fail = (what: string, result: PressureResult): void => {
    failures.push({ what, replay: "npm run soak -- backpressure", details: { ...result } });
  };
  for (const result of pressed) {
    if (Math.max(...result.residentMiB) > residentMiBMax)
      fail(`${result.name}: a node used more than ${residentMiBMax} MiB`, result);
    if (result.flaw !== undefined) fail(`${result.name}: ${result.flaw}`, result);
    if (result.perSecond === 0 || result.gapMaxMs > gapMsMax)
      fail(`${result.name}: no append was acknowledged for ${result.gapMaxMs} ms`, result);
  }
  const { seconds, inFlight, moved, faults } = circumstances;
  return {
    title: `Each kind of pressure for ${seconds} s, with ${inFlight} appends of 1 KiB in flight`,
    columns: ["pressure", "acked/s", "longest gap ms", "n0 MiB", "n1 MiB", "n2 MiB", "clients MiB", "note"],
    rows: pressed.map((result) => [
      result.name,
      result.perSecond,
      result.gapMaxMs,
      ...result.residentMiB,
      result.ownMiB,
      result.note,
    ]),
    notes: [
      `MiB: peak resident memory. Limits: ${residentMiBMax} MiB per node, ${gapMsMax} ms per gap.`,
      `${moved ? "The leader changed." : "The leader did not change."} Failed appends: ${JSON.stringify(Object.fromEntries(faults))}.`,
    ],
    figures: { ...circumstances, pressed },
    failures,
  };
}
