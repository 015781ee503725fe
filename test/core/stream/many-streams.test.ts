import { expect } from "chai";
import * as fc from "fast-check";
import { MetadataFault } from "#core/io/metadata";
import { arrangeEnsemble } from "#core/ledger/client/placement";
import { ensureNode } from "#core/ledger/metadata/ledger-ids";
import { defaultProxyClientLimits, ProxyClient } from "#core/stream/proxy-client";
import type { ProxyLinkEvents } from "#core/stream/proxy-protocol";
import {
  defaultWriteProxyLimits,
  WriteProxy,
  type WriteProxyLimits,
  type Written,
} from "#core/stream/write-proxy";
import { StreamRig, smallSegments } from "./stream-rig.ts";

const second = 1_000_000;
const record = new Uint8Array(1_500);
const namesOf = (count: number): string[] => Array.from({ length: count }, (_, at) => `s${at}`);

function proxyOf(rig: StreamRig, self: string, more: Partial<WriteProxyLimits> = {}) {
  const ports = rig.ports();
  const { metadata } = ports;
  const limits = { ...defaultWriteProxyLimits, ...more };
  const proxy = new WriteProxy({ ports, metadata, namespace: "/ns", config: smallSegments, limits, self });
  const write = (stream: string): Written => rig.ask((done) => proxy.write(stream, record, undefined, done));
  return { proxy, ports, write };
}

function rigWith(names: readonly string[]): StreamRig {
  const rig = new StreamRig();
  const { store } = rig.ports();
  for (const name of names) rig.run(store.create(name));
  return rig;
}

function withoutBookie(rig: StreamRig, n: number): void {
  rig.crashBookie(n, "kill");
  rig.pass(40 * second);
}

describe("streams without one of three bookies", function () {
  this.timeout(60_000);

  it("start, roll and change their owner with the configured quorums", () => {
    const rig = rigWith(["s"]);
    withoutBookie(rig, 0);
    const [a, b] = [proxyOf(rig, "a:1"), proxyOf(rig, "b:1")];
    for (let n = 0; n < 3; n++) a.write("s");
    a.ports.metadata.close(() => undefined);
    rig.pass(second);
    expect(b.write("s")).to.have.nested.property("dlsn.segment", 3);
    for (const { ledgerId } of rig.run(b.ports.store.read("s")).all) {
      const metadata = rig.run(b.ports.ledgers.metadataOf(ledgerId));
      expect(metadata).to.include({ ensembleSize: 3, writeQuorumSize: 3, ackQuorumSize: 2 });
      expect(metadata?.fragments[0]?.bookies).to.include("10.0.1.0:3181");
    }
  });

  it("refuse a new segment without an ack quorum, or if the absent bookie is being decommissioned", () => {
    const rig = rigWith(["s"]);
    const { write, ports } = proxyOf(rig, "a:1");
    withoutBookie(rig, 0);
    withoutBookie(rig, 1);
    expect(() => write("s")).to.throw("ack quorum of 2");
    rig.startBookie(1);
    rig.pass(5 * second);
    rig.run(ensureNode(ports.metadata, "/ledgers", "underreplication/decommissioning/10.0.1.0:3181"));
    expect(() => write("s")).to.throw("only 2 are writable");
  });

  it("share one poll for the bookie, and use it again when it returns", () => {
    const names = namesOf(20);
    const rig = rigWith(names);
    withoutBookie(rig, 0);
    const { write, ports } = proxyOf(rig, "a:1");
    for (const name of names) write(name);
    rig.pass(second);
    let reads = 0;
    const children = ports.metadata.children.bind(ports.metadata);
    ports.metadata.children = (...args) => {
      reads += 1;
      children(...args);
    };
    rig.pass(10 * second);
    expect(reads).to.be.within(1, 12);
    rig.startBookie(0);
    rig.pass(5 * second);
    const { bookies } = ports.ledgers;
    const sendRequest = bookies.sendRequest.bind(bookies);
    const receivers: string[] = [];
    bookies.sendRequest = (bookie, request, ...rest) => {
      if (request.type === "add") receivers.push(bookie);
      sendRequest(bookie, request, ...rest);
    };
    expect(write("s0")).to.deep.equal({ dlsn: { segment: 1, entryId: 1, slot: 0 } });
    expect(receivers).to.have.length(3).and.include("10.0.1.0:3181");
  });

  it("get an ensemble whenever some order of the bookies has ack quorums", async () => {
    const size = fc.integer({ min: 1, max: 9 });
    await fc.assert(
      fc.property(size, size, size, fc.nat(), (a, b, c, draw) => {
        const [ackQuorumSize = 1, writeQuorumSize = 1, ensembleSize = 1] = [a, b, c].sort();
        const names = namesOf(ensembleSize);
        const absent = names.splice(0, draw % (ensembleSize + 1));
        const ensemble = arrangeEnsemble({ ensembleSize, writeQuorumSize, ackQuorumSize }, names, absent);
        // Some write set has at least the average number of absent bookies.
        const absentInWorst = Math.ceil((absent.length * writeQuorumSize) / ensembleSize);
        if (writeQuorumSize - absentInWorst < ackQuorumSize) expect(ensemble).to.equal(undefined);
        else expect(ensemble).to.have.members([...names, ...absent]);
      }),
    );
  });
});

describe("a proxy with many streams", function () {
  this.timeout(60_000);

  it("releases an idle stream with its segment completed, and keeps a busy one", () => {
    const rig = rigWith(["idle", "busy"]);
    const { proxy, write, ports } = proxyOf(rig, "a:1", { idleTimeout: 4 * second });
    write("idle");
    for (let n = 0; n < 6; n++) {
      write("busy");
      rig.pass(second);
    }
    expect(proxy.streams).to.equal(1);
    expect(rig.run(ports.store.isLocked("idle"))).to.equal(false);
    expect(rig.run(ports.store.read("idle")).all[0]?.completed).to.include({ records: 1 });
    expect(write("idle")).to.have.nested.property("dlsn.segment", 2);
  });

  it("opens a limited number at a time, and completes all of them when it stops", () => {
    const names = namesOf(30);
    const rig = rigWith(names);
    const { proxy, ports } = proxyOf(rig, "a:1", { concurrentStreamsMax: 4 });
    let [locked, acked, aheadMax] = [0, 0, 0];
    const create = ports.metadata.create.bind(ports.metadata);
    ports.metadata.create = (path, ...rest) => {
      if (path.includes("/lock/")) aheadMax = Math.max(aheadMax, ++locked - acked);
      create(path, ...rest);
    };
    for (const name of names) proxy.write(name, record, undefined, (error) => (acked += error ? 0 : 1));
    rig.settle(() => acked === names.length);
    expect(aheadMax).to.equal(4);
    rig.ask((done) => proxy.close(() => done(undefined, undefined)));
    for (const name of names)
      expect(rig.run(ports.store.read(name)).all[0]?.completed).to.include({ records: 1 });
  });

  it("keeps its clients while it responds to some of their records, up to the backlog timeout", () => {
    const rig = new StreamRig(1, 0);
    const { clock } = rig.ports();
    let proxy: ProxyLinkEvents | undefined;
    const dial = (_: string, events: ProxyLinkEvents) => {
      proxy = events;
      clock.soon(() => events.opened());
      return { send: () => undefined, ping: (onResponse) => clock.soon(onResponse), close: () => undefined };
    };
    const client = new ProxyClient(
      { clock, random: { draw: () => 0 } },
      { dial },
      { ...defaultProxyClientLimits, backlogTimeout: 42 * second },
    );
    client.setProxies(["a:1"]);
    const results: unknown[] = [];
    for (const name of namesOf(10))
      client.write(name, record, undefined, (error) => results.push((error as { code?: string })?.code));
    for (let id = 1; id <= 10; id++) {
      rig.pass(5 * second);
      proxy?.answered(id, { dlsn: { segment: 1, entryId: 0, slot: 0 } });
    }
    // This proxy grants no session, so the last two are certainly not stored.
    expect(results).to.deep.equal([...Array(8).fill(undefined), "unavailable", "unavailable"]);
  });
});

describe("a proxy that redirects a client", () => {
  it("leaves no lock, although the response to its creation and the request to delete it are lost", () => {
    const rig = rigWith(["s"]);
    proxyOf(rig, "a:1").write("s");
    const { write, ports } = proxyOf(rig, "b:1");
    const { metadata } = ports;
    const [create, remove] = [metadata.create.bind(metadata), metadata.remove.bind(metadata)];
    metadata.create = (path, data, kind, done) => {
      metadata.create = create;
      create(path, data, kind, () => done(new MetadataFault("connection-lost", path)));
    };
    metadata.remove = (path, _version, done) => {
      metadata.remove = remove;
      ports.clock.soon(() => done(new MetadataFault("connection-lost", path)));
    };
    expect(write("s")).to.deep.equal({ owner: "a:1" });
    expect(rig.ask((done) => metadata.children("/ns/s/<default>/lock", done))).to.have.length(1);
  });
});
