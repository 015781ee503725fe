import { expect } from "chai";
import { nodeId } from "#core/base/brand";
import { eventTypes } from "#core/metadata/codes";
import { MetadataState } from "#core/metadata/state";
import type { Znode } from "#core/metadata/znode";
import type { Violation } from "#sim/checker/checker";
import { QueueNames } from "#sim/metadata/queue-names";
import { Replicas } from "#sim/metadata/replicas";
import { nameOf, Sessions } from "#sim/metadata/sessions";
import { WatchChecker, watchOf } from "#sim/metadata/watch-checker";
import { WriteOrder } from "#sim/metadata/write-order";
import type { ServiceWorld } from "#sim/service";

describe("the consistency checks of metadata clients", () => {
  let now = 0;
  let found: string[] = [];
  const world = {
    now: () => now,
    fail: ({ checker }: Violation) => void found.push(checker),
  } as unknown as ServiceWorld;
  let order = new WriteOrder(world);
  beforeEach(() => {
    now = 0;
    found = [];
    order = new WriteOrder(world);
  });

  it("finds two writes with one zxid, and one ordered before an acknowledged write", () => {
    order.wrote("a", 5, 0);
    order.wrote("b", 6, 5);
    expect(found).to.deep.equal([]);
    order.wrote("c", 6, 5);
    order.wrote("d", 4, 6);
    expect(found).to.deep.equal(["writes-are-linearizable", "writes-are-linearizable"]);
  });

  it("finds a session that a server expires during its lease, and a lease that is renewed after expiry", () => {
    const sessions = new Sessions(world, order);
    const lease = sessions.opened("a", 1n);
    sessions.renewed(lease, 100);
    sessions.renewed(sessions.opened("b", 2n), 101);
    now = 100;
    sessions.ended(1n);
    expect(found).to.deep.equal([]);
    sessions.ended(2n);
    expect(found).to.deep.equal(["sessions-last"]);
    sessions.renewed(lease, 150);
    expect(found).to.deep.equal(["sessions-last", "sessions-last"]);
  });

  it("waits until all servers have applied the same entries, and finds a znode that differs", () => {
    const replicas = new Replicas(order);
    const [first, second] = [new MetadataState(), new MetadataState()];
    replicas.started(nodeId("n0"), first);
    replicas.started(nodeId("n1"), second);
    first.index = 3;
    expect(replicas.waitingFor()).to.equal("n1 has not applied entry 3");
    second.restore({ [Symbol.iterator]: () => first.snapshot() });
    expect(replicas.waitingFor()).to.equal(undefined);
    replicas.checkEnd();
    expect(found).to.deep.equal([]);
    second.tree.put("/zookeeper/quota", { ...(second.tree.get("/zookeeper/quota") as Znode), version: 1 });
    replicas.checkEnd();
    expect(found).to.deep.equal(["replicas-agree"]);
  });

  it("finds two values of one version", () => {
    order.value("a", "/x", { version: 1, data: "one", zxid: 3 });
    order.value("b", "/x", { version: 1, data: "one", zxid: 3 });
    expect(found).to.deep.equal([]);
    order.value("c", "/x", { version: 1, data: "two", zxid: 3 });
    expect(found).to.deep.equal(["one-value-a-version"]);
  });

  it("finds a refused write that took effect, and one that took effect after a reconnect", () => {
    order.recordDeadline("late", 7);
    order.value("a", "/x", { version: 1, data: "late", zxid: 7 });
    expect(found).to.deep.equal([]);
    order.value("a", "/y", { version: 1, data: "late", zxid: 8 });
    order.recordDeadline("refused", 0);
    order.value("a", "/x", { version: 2, data: "refused", zxid: 9 });
    expect(found).to.deep.equal(["what-is-refused-never-happens", "what-is-refused-never-happens"]);
  });

  it("finds a watch that fires after the new data was seen, twice, or without a change", () => {
    const what = watchOf("data", "/x");
    const event = { type: eventTypes.dataChanged, state: 3, path: "/x" };
    const watches = new WatchChecker("a", order);
    watches.add(what, 3);
    order.changed(what, 5);
    watches.checkResponse(4);
    watches.event(event);
    watches.checkRead(what, 5);
    watches.checkResponse(6);
    expect(found).to.deep.equal([]);
    watches.event(event);
    watches.add(what, 6);
    watches.event(event);
    watches.checkRead(what, 5);
    expect(found).to.deep.equal(["watches-are-told-once", "watches-are-told-once"]);
    watches.add(what, 4);
    watches.checkResponse(6);
    expect(found).to.have.length(3).and.include("watches-come-first");
  });

  it("finds an ephemeral znode that outlives its session, or disappears before it ends", () => {
    const sessions = new Sessions(world, order);
    const lease = sessions.opened("a", 7n);
    sessions.joined(7n, 2);
    lease.until = 100;
    now = 50;
    sessions.checkListing("b", new Set([nameOf(7n)]), { zxid: 2, since: 50 });
    sessions.checkListing("b", new Set(), { zxid: 1, since: 50 });
    expect(found).to.deep.equal([]);
    sessions.checkListing("b", new Set(), { zxid: 2, since: 50 });
    expect(found).to.deep.equal(["ephemerals-last"]);
    now = 101;
    sessions.expired(lease);
    sessions.checkListing("b", new Set([nameOf(7n)]), { zxid: 3, since: 101 });
    expect(found).to.have.length(1);
    sessions.checkListing("b", new Set([nameOf(7n)]), { zxid: 3, since: 102 });
    expect(found).to.deep.equal(["ephemerals-last", "ephemerals-end"]);
  });

  it("finds a session that expires before its timeout", () => {
    const sessions = new Sessions(world, order);
    const lease = sessions.opened("a", 7n);
    lease.until = 100;
    now = 99;
    sessions.expired(lease);
    expect(found).to.deep.equal(["sessions-last"]);
  });

  it("finds a sequential name that is reused, and one that is lost", () => {
    const queue = new QueueNames(order);
    queue.add("a", "/q/q-0000000000", { zxid: 1, after: -1 });
    queue.add("a", "/q/q-0000000001", { zxid: 2, after: 0 });
    queue.remove("/q/q-0000000001");
    queue.checkListing("a", new Set(["/q/q-0000000000"]), 2);
    expect(found).to.deep.equal([]);
    queue.add("b", "/q/q-0000000001", { zxid: 3, after: 1 });
    expect(found).to.deep.equal(["names-are-used-once"]);
    queue.checkListing("a", new Set(), 3);
    expect(found).to.deep.equal(["names-are-used-once", "acknowledged-znodes-stay"]);
  });
});
