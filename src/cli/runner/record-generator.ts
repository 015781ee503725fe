import { setTimeout as pause } from "node:timers/promises";
import { LogError } from "../../core/base/errors.ts";
import type { StreamFault } from "../../core/stream/fault.ts";
import { ProxyClient } from "../../core/stream/proxy-client.ts";
import { ProxyMembers } from "../../core/stream/proxy-members.ts";
import { commandAccess } from "../../prod/clients/common/command-access.ts";
import { waitForMetadata } from "../../prod/clients/metadata/wait-for-metadata.ts";
import { ZookeeperMetadata } from "../../prod/clients/metadata/zookeeper-metadata.ts";
import { GrpcProxies } from "../../prod/clients/streams/grpc-proxies.ts";
import { SystemClock } from "../../prod/platform/ports/clock.ts";
import { HostRandom } from "../../prod/platform/ports/random.ts";
import { exitCodes } from "../../prod/platform/process/exit-codes.ts";
import { Turns } from "../../prod/platform/process/turn.ts";
import { UsageError } from "../../prod/platform/process/usage-error.ts";
import { contextOf } from "../../prod/platform/tls/tls-context.ts";
import { Interrupt } from "../command/interrupt.ts";

const rateMax = 1_000_000;
const stepMs = 5;
/** Bounds the delay before Ctrl-C takes effect. */
const stepMsMax = 100;
const connectMsMax = 10_000;
/** After this long without progress, the reason is printed. */
const stallNoticeMs = 1_000;

/**
 * Writes records at a fixed rate, without waiting for responses, until it is stopped. Then it waits for those
 * in flight.
 */
export async function recordGenerator([name, stream, rateText, ...more]: readonly string[]): Promise<number> {
  const rate = Number(rateText);
  if (name === undefined || stream === undefined || more.length > 0)
    throw new UsageError("expected the proxies, a stream and a rate");
  if (!(rate > 0 && rate <= rateMax))
    throw new UsageError(`the rate is ${rateText}; allowed: more than 0 and at most ${rateMax} per second`);
  const turns = new Turns();
  const clock = new SystemClock(turns);
  const { tls } = commandAccess();
  const proxies = new ProxyClient(
    { clock, random: new HostRandom() },
    new GrpcProxies(turns, tls && contextOf(tls)),
  );
  const stopDiscovery = await discoverProxies(name, turns, clock, proxies);
  const interrupt = new Interrupt();
  let [sent, inFlight, acknowledged] = [0, 0, 0];
  const faults = new Map<string, number>();
  const onResult = (error: Error | undefined): void => {
    inFlight -= 1;
    if (error === undefined) acknowledged += 1;
    else {
      const { message } = error as StreamFault;
      if (!faults.has(message)) process.stderr.write(`not acknowledged: ${message}\n`);
      faults.set(message, (faults.get(message) ?? 0) + 1);
    }
  };
  const startedAt = performance.now();
  const stalls = new StallReporter(startedAt);
  while (!interrupt.requested) {
    stalls.watch(acknowledged, () => proxies.whyWaiting(stream));
    turns.enter();
    const due = Math.floor(((performance.now() - startedAt) / 1_000) * rate) + 1;
    for (; sent < due; sent++) {
      inFlight += 1;
      proxies.write(stream, new TextEncoder().encode(`record-${Date.now()}`), undefined, onResult);
    }
    // At a low rate, sleep until the next record is due.
    const nextMs = (sent / rate) * 1_000 - (performance.now() - startedAt);
    await pause(Math.min(stepMsMax, Math.max(stepMs, nextMs)));
  }
  const last = new StallReporter(performance.now());
  for (; inFlight > 0; await pause(stepMs))
    last.watch(0, () => `${inFlight} records are still in flight; press Ctrl-C again to exit without them`);
  process.stdout.write(`${acknowledged} records acknowledged\n`);
  const failed = sent - acknowledged;
  if (failed > 0) process.stderr.write(`${failed} records not acknowledged\n`);
  proxies.close();
  await stopDiscovery();
  interrupt.release();
  return failed > 0 ? exitCodes.failed : exitCodes.ok;
}

/** Prints why there is no progress, once for each reason. */
class StallReporter {
  private since: number;
  private count = 0;
  private lastReason = "";

  constructor(now: number) {
    this.since = now;
  }

  /** @param count the number of records completed so far. */
  watch(count: number, why: () => string | undefined): void {
    if (count > this.count) [this.count, this.since, this.lastReason] = [count, performance.now(), ""];
    if (performance.now() - this.since < stallNoticeMs) return;
    const reason = why();
    if (reason === undefined || reason === this.lastReason) return;
    this.lastReason = reason;
    process.stderr.write(`waiting: ${reason}\n`);
  }
}

/** @param name `zk!HOST:PORT,...!PATH` or `inet!HOST:PORT`. @returns a function that stops the discovery. */
async function discoverProxies(
  name: string,
  turns: Turns,
  clock: SystemClock,
  proxies: ProxyClient,
): Promise<() => Promise<void>> {
  const [kind, servers = "", path = "", ...more] = name.split("!");
  if (kind === "inet" && /:\d{1,5}$/.test(servers) && path === "") {
    proxies.setProxies(servers.split(","));
    return async () => undefined;
  }
  if (kind !== "zk" || !/^(\/[^/\s]+)+$/.test(path) || more.length > 0)
    throw new UsageError(
      `the proxies are ${JSON.stringify(name)}; allowed: zk!HOST:PORT!PATH, inet!HOST:PORT`,
    );
  const metadata = new ZookeeperMetadata(
    { servers, sessionTimeoutMs: connectMsMax, access: commandAccess(), identityPath: path },
    clock,
    turns,
  );
  const close = (): Promise<void> => new Promise((resolve) => metadata.close(() => resolve()));
  try {
    await waitForMetadata(metadata, servers, connectMsMax);
  } catch (error) {
    await close();
    throw error;
  }
  let hasProxy = false;
  const stalls = new StallReporter(performance.now());
  const members = new ProxyMembers({ clock, metadata }, path, (addresses, namespaceId) => {
    hasProxy ||= addresses.length > 0;
    proxies.setProxies(addresses, namespaceId);
  });
  for (const until = performance.now() + connectMsMax; !hasProxy; await pause(stepMs)) {
    stalls.watch(0, () => `there is no write proxy at ${name} yet`);
    if (performance.now() < until) continue;
    members.close();
    await close();
    throw new LogError("unavailable", `there is no write proxy at ${name}`);
  }
  return async () => {
    members.close();
    await close();
  };
}
