import { kibibyte, mebibyte } from "#core/base/units";
import type { Server } from "#harness/servers/server";
import { LogClient } from "#prod/index";
import {
  codeOf,
  eventually,
  inLanes,
  payload,
  percent,
  range,
  seconds,
  slowBytesPerSecond,
  until,
} from "./basics.ts";
import type { Cell, CellPlan } from "./cell.ts";
import type { SlowLink } from "./slow-link.ts";
import { followerOf, leaderOf, type Stack } from "./stacks.ts";
import { ZnodeSession } from "./znode-session.ts";

const inMiB = (bytes: number): string => `${(bytes / mebibyte).toFixed(1)} MiB`;

interface Transfer {
  readonly bytes: number;
  readonly link: SlowLink;
  /** Runs before the time is taken. */
  begin?(): Promise<void>;
  /** @returns whether all has arrived. */
  finish(): Promise<boolean>;
}

/** Rule `transfer`: the data moves at half of the link's speed or more, and at most 1.5 times its size is sent. */
async function measure(cell: Cell, { bytes, link, begin, finish }: Transfer): Promise<void> {
  cell.hardware.limit(true);
  const bytesBefore = link.bytes;
  await begin?.();
  cell.isMeasuring = true;
  const from = performance.now();
  const isComplete = await finish();
  const [ms, sentBytes] = [performance.now() - from, link.bytes - bytesBefore];
  const share = bytes / ((slowBytesPerSecond * ms) / 1_000);
  const speed = isComplete
    ? `in ${seconds(ms)}, ${percent(share)} of the link`
    : `unfinished after ${seconds(ms)}`;
  const holds = isComplete && share >= 0.5 && sentBytes <= 1.5 * bytes;
  cell.rule("transfer", holds, `${inMiB(bytes)} ${speed}, ${inMiB(sentBytes)} sent`);
}

/** Starts a follower that was down, behind its slow link. */
function measureReturn(
  cell: Cell,
  follower: Server,
  bytes: number,
  hasAll: () => Promise<boolean>,
): Promise<void> {
  const link = cell.hardware.linksOf(follower).inward;
  const begin = (): Promise<void> => {
    const bytesBefore = link.bytes;
    follower.spawn();
    return until("the transfer", () => link.bytes > bytesBefore + 64 * kibibyte);
  };
  return measure(cell, { bytes, link, begin, finish: () => eventually(30_000, hasAll) });
}

/** Two entries of the largest size, one after the other. The light client waits behind them. */
async function largeEntries(cell: Cell, stack: Stack): Promise<void> {
  const link = cell.hardware.linksOf(await followerOf(stack.group)).inward;
  const client = new LogClient({ peers: stack.target.address, timeoutMs: 12_000 });
  cell.processes.onStop(() => client.close());
  const endObservation = await cell.observe(stack, false);
  const finish = async (): Promise<boolean> => {
    try {
      for (const id of range(2)) await client.append(payload(id, 4 * mebibyte));
      return true;
    } catch (error) {
      cell.note(codeOf(error));
      return false;
    }
  };
  await measure(cell, { bytes: 8 * mebibyte, link, finish });
  await endObservation();
}

async function catchUp(cell: Cell, stack: Stack): Promise<void> {
  const follower = await followerOf(stack.group);
  await cell.kill(follower);
  await (await cell.startLoad(stack.target, 4 * kibibyte))("fill", 3_072);
  const lastIndex = await (await leaderOf(stack.group)).metric("quorumlog_commit_index");
  const endObservation = await cell.observe(stack);
  await measureReturn(
    cell,
    follower,
    12 * mebibyte,
    async () => (await follower.metric("quorumlog_last_index")) >= lastIndex,
  );
  await endObservation();
}

/** So many writes to 10 MiB of znodes that the follower needs a snapshot. */
async function snapshot(cell: Cell, { group, target }: Stack): Promise<void> {
  const follower = await followerOf(group);
  await cell.kill(follower);
  const leader = await leaderOf(group);
  const [session, data] = [new ZnodeSession([leader.port]), payload(0, 256 * kibibyte)];
  cell.processes.onStop(() => session.close());
  const knownIndex = await leader.metric("quorumlog_commit_index");
  for (const n of range(40)) await session.create(`/z${n}`, data);
  await until("the log's start to move", async () => {
    await inLanes(40, 4, (n) => session.set(`/z${n}`, data));
    return (await leader.metric("quorumlog_first_index")) > knownIndex + 50;
  });
  const endObservation = await cell.observe({ group, target: { ...target, ports: [leader.port] } });
  await measureReturn(cell, follower, 10 * mebibyte, async () =>
    [...(await follower.metrics())].some(
      ([name, count]) => /^quorumlog_snapshots_total\{.*"received"/.test(name) && count > 0,
    ),
  );
  await endObservation();
}

/** A reader has one slow link to all servers, over which the light client writes too. */
async function reader(cell: Cell, stack: Stack): Promise<void> {
  const load = await cell.startLoad(stack.target, 4 * kibibyte);
  await load("fill", 2_558);
  // A reader finds the end of an open ledger in each bookie's last entry. For a stream, that could be a batch of 1 MiB.
  await load("fill", 1);
  const endObservation = await cell.observe(stack);
  const finish = async (): Promise<boolean> => (await load("read", 25_000)) === 2_560;
  await measure(cell, { bytes: 10 * mebibyte, link: cell.hardware.linksOf().outward, finish });
  await endObservation();
}

export const transferCells: readonly CellPlan[] = [
  { name: "log large entries, slow link", service: "log", bottleneck: "link", run: largeEntries },
  { name: "log catch-up, slow link", service: "log", bottleneck: "link", run: catchUp },
  { name: "metadata snapshot, slow link", service: "metadata", bottleneck: "link", run: snapshot },
  ...(["log", "ledger", "stream"] as const).map(
    (service): CellPlan => ({
      name: `${service} reader, slow link`,
      service,
      bottleneck: "shared link",
      run: reader,
    }),
  ),
];
