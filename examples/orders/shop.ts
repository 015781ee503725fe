// One instance of an order service: a projection, an elected scheduler and a queue worker. Run as many as you like.
//   npm run build && node --test dist/examples/orders/test.js
import { setTimeout as pause } from "node:timers/promises";
import { EventClient, LockClient, QueueClient, QuorumlogError } from "quorumlog";
import { historyOf, type OrderEvent, record } from "./orders.ts";

export interface ShopOptions {
  /** The addresses of the log, which runs the program `events`, of the metadata servers and of the name servers. */
  readonly servers: { readonly peers: string; readonly metadata: string; readonly nameServers: string };
  /** Books a parcel, and returns its number. Jobs can be repeated, so it must use `order` as an idempotency key. */
  readonly ship: (order: string) => Promise<string>;
}

const scheduleEveryMs = 100;

export class Shop {
  /** The projection: the last event of each order. It is rebuilt from the log at each start, and may lag a little. */
  readonly orders: Map<string, OrderEvent> = new Map();
  private readonly events: EventClient<OrderEvent>;
  private readonly locks: LockClient;
  private readonly queue: QueueClient;
  private readonly ship: ShopOptions["ship"];

  constructor({ servers, ship }: ShopOptions) {
    this.events = new EventClient({ peers: servers.peers });
    this.locks = new LockClient({ zkServers: servers.metadata });
    this.queue = new QueueClient({ nameServers: servers.nameServers });
    this.ship = ship;
  }

  async place(order: string, payWithinMs: number): Promise<void> {
    await record(this.events, order, { type: "placed", payByMs: Date.now() + payWithinMs });
  }

  /** @returns false if the order has expired, or does not exist. */
  pay(order: string): Promise<boolean> {
    return record(this.events, order, { type: "paid" });
  }

  /** Runs the background work until the signal is aborted, and then closes the clients. */
  async run(signal: AbortSignal): Promise<void> {
    try {
      await Promise.all([this.project(signal), this.lead(signal), this.work(signal)]);
    } catch (error) {
      if (!signal.aborted) throw error;
    } finally {
      await this.queue.close();
      await Promise.all([this.locks.close(), this.events.close()]);
    }
  }

  private async project(signal: AbortSignal): Promise<void> {
    for await (const commit of this.events.tail({ signal }))
      for (const event of commit.events) this.orders.set(commit.stream, event);
  }

  /** One instance at a time is the scheduler. After an outage, it lets the next one try. */
  private async lead(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      try {
        const lock = await this.locks.acquire("order-scheduler", { signal });
        await this.schedule(AbortSignal.any([signal, lock.signal])).finally(() => lock.release());
      } catch (error) {
        if (!(error instanceof QuorumlogError) || error.retry === "never") throw error;
        await pause(scheduleEveryMs);
      }
    }
  }

  /**
   * Expires overdue orders, and queues the paid ones. Jobs are derived from events, so a crash between a payment and its
   * job loses nothing. A scheduler that has lost its lock unnoticed does no harm, because `record` checks the version.
   */
  private async schedule(signal: AbortSignal): Promise<void> {
    await this.queue.create("shipments");
    const queued = new Set<string>();
    for (; !signal.aborted; await pause(scheduleEveryMs))
      for (const [order, last] of this.orders) {
        if (last.type === "placed" && last.payByMs < Date.now())
          await record(this.events, order, { type: "expired" });
        if (last.type !== "paid") queued.delete(order);
        else if (!queued.has(order)) {
          await this.queue.send("shipments", order);
          queued.add(order);
        }
      }
  }

  private work(signal: AbortSignal): Promise<void> {
    const options = { group: "warehouse", concurrency: 8, leaseMs: 5_000, signal };
    return this.queue.work("shipments", options, async ({ text: order }) => {
      const history = await historyOf(this.events, order);
      if (history.at(-1)?.type === "paid")
        await record(this.events, order, { type: "shipped", parcel: await this.ship(order) });
    });
  }
}
