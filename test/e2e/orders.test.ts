import { expect } from "chai";
import { retry } from "#harness/processes";
import { startBrokerGroup } from "#harness/servers/broker-group";
import { logGroup } from "#harness/servers/log-group";
import { Processes } from "#harness/servers/processes";
import { addressList, metadataServers } from "#harness/servers/roles";
import { startAll } from "#harness/servers/server";
import { metadataLeader } from "#harness/servers/stream-cluster";
import { EventClient } from "#prod/index";
import { Shop } from "../../examples/orders/shop.ts";
import { projectRoot } from "../support/sources.ts";
import { eventually } from "./support/cluster.ts";
import { run } from "./support/run.ts";

describe("e2e: the example of orders", () => {
  it("passes its own test", async () => {
    const args = ["--test", "--test-reporter=tap", "dist/examples/orders/test.js"];
    const { code, stdout } = await run(process.execPath, args, { cwd: projectRoot });
    expect(stdout.toString()).to.match(/^# pass 1$/m);
    expect(code).to.equal(0);
  });

  it("loses and duplicates no event while the leader of each service is killed", async () => {
    const processes = Processes.temporary("orders");
    const stop = new AbortController();
    const running: Promise<unknown>[] = [];
    try {
      const log = await logGroup(processes, {
        flags: ["--program", "events", "--segment-bytes", "33554432"],
      });
      const metadata = await metadataServers(processes, 3);
      const [brokers] = await Promise.all([
        startBrokerGroup(processes),
        startAll([...log.nodes, ...metadata]),
      ]);
      const servers = {
        peers: log.peers,
        metadata: addressList(metadata, ","),
        nameServers: brokers.nameServer,
      };
      const parcels = new Set<string>();
      const ship = async (order: string) => {
        parcels.add(order);
        return `parcel of ${order}`;
      };
      const shops = [new Shop({ servers, ship }), new Shop({ servers, ship })];
      running.push(...shops.map((shop) => shop.run(stop.signal)));

      /** By order, the events that its customer was promised. */
      const promised = new Map<string, string[]>();
      let isOpen = true;
      const customer = async (name: string, payWithinMs: number) => {
        for (let n = 0; isOpen && !stop.signal.aborted; n++) {
          const order = `${name}-${n}`;
          await retry("an order", () => shops[n % 2].place(order, payWithinMs));
          // Both shops get the payment, as after a double click.
          const paid = await Promise.all(shops.map((shop) => retry("a payment", () => shop.pay(order))));
          expect(paid[0], order).to.equal(paid[1]);
          promised.set(order, paid[0] ? ["placed", "paid", "shipped"] : ["placed", "expired"]);
        }
      };
      // The payments of the last two race with the scheduler.
      const customers = [customer("a", 600_000), customer("b", 600_000), customer("c", 0), customer("d", 0)];
      running.push(...customers);
      await shops[0].place("unpaid", 0);
      promised.set("unpaid", ["placed", "expired"]);
      const shipMore = () => {
        const wanted = parcels.size + 20;
        const more = eventually("more parcels", async () => parcels.size >= wanted || undefined);
        return Promise.race([more, ...running]);
      };
      for (const leaderOf of [log.leader, () => metadataLeader(metadata), brokers.leader]) {
        await shipMore();
        await (await retry("a leader", leaderOf)).kill();
      }
      await shipMore();
      isOpen = false;
      await Promise.all(customers);

      const statuses = Object.fromEntries([...promised].map(([order, types]) => [order, types.at(-1)]));
      const projected = ({ orders }) =>
        Object.fromEntries([...orders].map(([order, { type }]) => [order, type]));
      for (const shop of shops)
        await retry("the projection", async () => expect(projected(shop)).to.deep.equal(statuses));
      await using events = new EventClient({ peers: log.peers });
      const stored = new Map<string, string[]>();
      for await (const {
        stream,
        events: [{ type }],
      } of events.tail({ follow: false }))
        stored.set(stream, [...(stored.get(stream) ?? []), type]);
      expect(stored).to.deep.equal(promised);
      expect([...parcels]).to.have.members(
        Object.keys(statuses).filter((order) => statuses[order] === "shipped"),
      );
    } finally {
      stop.abort();
      await Promise.allSettled(running);
      await processes.dispose();
    }
  });
});
