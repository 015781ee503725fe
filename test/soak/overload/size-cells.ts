import { setTimeout as pause } from "node:timers/promises";
import { mebibyte } from "#core/base/units";
import { brokerProxy } from "#harness/servers/roles";
import type { Server } from "#harness/servers/server";
import { StreamClient } from "#prod/index";
import { codeOf, ErrorCounts, eventually, inLanes, payload, range, seconds, until } from "./basics.ts";
import type { Cell, CellPlan } from "./cell.ts";
import { IdleConsumers } from "./idle-consumers.ts";
import { followerOf, leaderOf, type Stack } from "./stacks.ts";
import { TopicClient } from "./topic-client.ts";
import { ZnodeSession } from "./znode-session.ts";

function closedWith<Client extends { close(): unknown }>(cell: Cell, client: Client): Client {
  cell.processes.onStop(() => client.close());
  return client;
}

/** Eight connections each ask for over a GiB, and read nothing. */
async function stallReaders(cell: Cell, stack: Stack, stall: () => void): Promise<void> {
  const endObservation = await cell.observe(stack);
  cell.isMeasuring = true;
  stall();
  await pause(4_000);
  await endObservation();
}

async function stalledSessions(cell: Cell, stack: Stack): Promise<void> {
  const sessions = range(8).map(() => closedWith(cell, new ZnodeSession(stack.target.ports.slice(0, 1))));
  await sessions[0]?.create("/large", payload(0, 1_000_000));
  for (const session of sessions) await session.read("exists", "/large");
  await stallReaders(cell, stack, () => {
    for (const session of sessions) {
      session.stall();
      void Promise.allSettled(range(1_200).map(() => session.read("getData", "/large")));
    }
  });
}

async function stalledConsumers(cell: Cell, stack: Stack): Promise<void> {
  const readers = range(8).map(() => closedWith(cell, new TopicClient(stack.target.ports[0] as number)));
  await (await cell.startLoad(stack.target, mebibyte))("fill", 8);
  await stallReaders(cell, stack, () => {
    for (const reader of readers) {
      for (let n = 0; n < 1_200; n++) void reader.pull("heavy", 0);
      reader.stall();
    }
  });
}

/** Rule `errors`: every call succeeds. */
async function step(
  cell: Cell,
  what: string,
  { count, lanes }: { readonly count: number; readonly lanes: number },
  call: (n: number) => Promise<unknown>,
): Promise<void> {
  const [from, errors] = [performance.now(), new ErrorCounts()];
  await inLanes(count, lanes, (n) => call(n).catch((error) => errors.add(codeOf(error))));
  cell.rule("errors", errors.isEmpty, `${what} ${seconds(performance.now() - from)}${errors.text}`);
}

/** Rule `restart`: a killed server is ready and up to date within 10 s. */
async function restart(cell: Cell, group: readonly Server[]): Promise<void> {
  const server = await followerOf(group);
  const appliedIndex = await server.metric("quorumlog_applied_index");
  await cell.kill(server);
  const from = performance.now();
  server.spawn();
  const hasCaughtUp = async (): Promise<boolean> =>
    (await server.isReady()) && (await server.metric("quorumlog_applied_index")) >= appliedIndex;
  await until("the restart", hasCaughtUp);
  const ms = performance.now() - from;
  cell.rule("restart", ms <= 10_000, `restart ${seconds(ms)}`);
}

async function watchedZnodes(cell: Cell, stack: Stack): Promise<void> {
  const writer = closedWith(cell, new ZnodeSession(stack.target.ports, 0));
  const watcher = closedWith(cell, new ZnodeSession(stack.target.ports, 1));
  const endObservation = await cell.observe(stack);
  const all = { count: 200_000, lanes: 500 };
  await writer.create("/all", "");
  await step(cell, "create", all, (n) => writer.create(`/all/${n}`, payload(n, 100)));
  await watcher.sync();
  await step(cell, "watch", all, (n) => watcher.read("exists", `/all/${n}`, true));
  await step(cell, "change", all, (n) => writer.set(`/all/${n}`, payload(n, 100)));
  await eventually(5_000, () => watcher.events >= all.count);
  cell.rule("errors", watcher.events === all.count, `${watcher.events} events`);
  await endObservation();
  await restart(cell, stack.group);
}

async function manyStreams(cell: Cell, stack: Stack): Promise<void> {
  const client = closedWith(cell, new StreamClient({ namespace: stack.target.address }));
  const endObservation = await cell.observe(stack);
  const count = 5_000;
  await step(cell, "create", { count, lanes: 100 }, (n) => client.create(`s${n}`));
  for (const text of ["first", "second"])
    await step(cell, `${text} appends at once`, { count, lanes: count }, (n) => client.append(`s${n}`, text));
  await endObservation();
  await restart(cell, stack.group);
}

/**
 * There are 1,000 topics, each with a group of two gRPC consumers. All consumers start at once, as after a restart of
 * the proxy. Rule `idle`: they then cost the leader under 0.1 cores.
 */
async function idleConsumers(cell: Cell, stack: Stack): Promise<void> {
  const { group, target } = stack;
  const admin = closedWith(cell, new TopicClient(target.ports[0] as number));
  const proxy = await brokerProxy(cell.processes, target.address, { isMonitored: true });
  await (await proxy.start()).ready();
  const consumers = closedWith(cell, new IdleConsumers(proxy.address));
  const endObservation = await cell.observe(stack);
  const count = 1_000;
  await step(cell, "1,000 topics", { count, lanes: count }, (n) => admin.createTopic(`t${n}`, 4));
  await pause(2_000);
  for (const n of range(2 * count)) {
    void consumers.consume(n, `g${n % count}`, `t${n % count}`);
    if (n % 50 === 49) await pause(0);
  }
  await pause(10_000);
  cell.isMeasuring = true;
  const [leaderCores, proxyCores] = await Promise.all([coresOf(await leaderOf(group)), coresOf(proxy)]);
  cell.rule(
    "idle",
    leaderCores < 0.1,
    `idle leader ${leaderCores.toFixed(2)} and proxy ${proxyCores.toFixed(2)} cores`,
  );
  await step(cell, "a message each", { count, lanes: 100 }, (n) => admin.send(`t${n}`, "wake", 3_000));
  await eventually(10_000, () => consumers.received >= count);
  const { received, errors } = consumers;
  cell.rule("errors", received === count && errors.isEmpty, `${received} received${errors.text}`);
  await endObservation();
  await restart(cell, group);
}

/** Over the next 20 s. */
async function coresOf(server: Server): Promise<number> {
  const [before, from] = [await server.metric("process_cpu_seconds_total"), performance.now()];
  await pause(20_000);
  return ((await server.metric("process_cpu_seconds_total")) - before) / ((performance.now() - from) / 1_000);
}

export const sizeCells: readonly CellPlan[] = [
  { name: "metadata stalled readers", service: "metadata", bottleneck: "none", run: stalledSessions },
  { name: "topic stalled readers", service: "topic", bottleneck: "none", run: stalledConsumers },
  { name: "metadata 200,000 watched znodes", service: "metadata", bottleneck: "none", run: watchedZnodes },
  { name: "stream 5,000 streams", service: "stream", bottleneck: "none", run: manyStreams },
  { name: "topic 2,000 idle consumers", service: "topic", bottleneck: "none", run: idleConsumers },
];
