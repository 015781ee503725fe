// Tests two instances of the shop on a cluster in this process.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { startCluster } from "quorumlog/testing";
import { Shop } from "./shop.ts";

test("ships paid orders and expires unpaid ones, although servers and a shop fail", {
  timeout: 60_000,
}, async (t) => {
  const cluster = await startCluster({ services: ["events", "metadata", "brokers"], nodes: 3 });
  const options = { servers: cluster, ship: async (order: string) => `parcel of ${order}` };
  const [first, second] = [new Shop(options), new Shop(options)];
  const [stopFirst, stopSecond] = [new AbortController(), new AbortController()];
  const running = [first.run(stopFirst.signal)];
  t.after(async () => {
    for (const stop of [stopFirst, stopSecond]) stop.abort();
    await Promise.all(running).finally(() => cluster.close());
  });
  const until = async (shop: Shop, order: string, status: string): Promise<void> => {
    while (shop.orders.get(order)?.type !== status) await pause(20, undefined, { signal: t.signal });
  };

  await first.place("order-1", 0);
  await until(first, "order-1", "expired");
  assert.equal(await first.pay("order-1"), false);

  // The second shop takes over as the scheduler, while every service elects a new leader.
  running.push(second.run(stopSecond.signal));
  await first.place("order-2", 60_000);
  stopFirst.abort();
  for (const service of ["log", "metadata", "brokers"] as const)
    await cluster.crash(await cluster.leader(service));
  assert.equal(await second.pay("order-2"), true);
  await until(second, "order-2", "shipped");
  assert.deepEqual(Object.fromEntries(second.orders), {
    "order-1": { type: "expired" },
    "order-2": { type: "shipped", parcel: "parcel of order-2" },
  });
});
