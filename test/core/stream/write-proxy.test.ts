import { expect } from "chai";
import { runTask } from "#core/base/task";
import type { Metadata } from "#core/io/metadata";
import { announce } from "#core/stream/proxy-members";
import { type WriteContext, WriteProxy, type Written } from "#core/stream/write-proxy";
import { StreamRig, smallSegments } from "./stream-rig.ts";

const second = 1_000_000;
const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);

describe("write proxies", function () {
  this.timeout(60_000);

  interface Proxy {
    readonly proxy: WriteProxy;
    readonly metadata: Metadata;
    write(stream: string, payload: string, context?: WriteContext): Written;
  }
  const proxyOf = (rig: StreamRig, self: string): Proxy => {
    const ports = rig.ports();
    const { metadata } = ports;
    const proxy = new WriteProxy({ ports, metadata, namespace: "/ns", config: smallSegments, self });
    return {
      proxy,
      metadata,
      write: (stream, payload, context) =>
        rig.ask((done) => proxy.write(stream, bytes(payload), undefined, done, context)),
    };
  };
  const withStreams = (...names: readonly string[]): StreamRig => {
    const rig = new StreamRig();
    for (const name of names) rig.run(rig.ports().store.create(name));
    return rig;
  };

  it("report the owner of a stream", () => {
    const rig = withStreams("s", "t");
    const [a, b] = [proxyOf(rig, "a:1"), proxyOf(rig, "b:1")];
    expect(a.write("s", "one")).to.deep.equal({ dlsn: { segment: 1, entryId: 0, slot: 0 } });
    expect(b.write("t", "one")).to.have.property("dlsn");
    expect(b.write("s", "two")).to.deep.equal({ owner: "a:1" });
    expect(a.write("t", "two")).to.deep.equal({ owner: "b:1" });
    expect(a.write("s", "two")).to.have.property("dlsn");
    expect([a.proxy.streams, b.proxy.streams]).to.deep.equal([1, 1]);
  });

  it("hand their streams over when they stop, and lose them with their session", () => {
    const rig = withStreams("s");
    const [a, b, c] = [proxyOf(rig, "a:1"), proxyOf(rig, "b:1"), proxyOf(rig, "c:1")];
    a.write("s", "one");
    rig.ask((done) => a.proxy.close(() => done(undefined, undefined)));
    expect(b.write("s", "two")).to.have.property("dlsn");
    expect(() => a.write("s", "three")).to.throw("stopping");
    b.metadata.close(() => undefined);
    rig.pass(second);
    expect(c.write("s", "three")).to.have.property("dlsn");
  });

  it("release a stream that they have only recovered, and keep it if a write has arrived meanwhile", () => {
    const rig = withStreams("s");
    const [a, b] = [proxyOf(rig, "a:1"), proxyOf(rig, "b:1")];
    const { store } = rig.ports();
    a.write("s", "one");
    a.metadata.close(() => undefined);
    rig.pass(second);
    rig.run(b.proxy.recover("s"));
    rig.pass(second);
    expect(rig.run(store.read("s")).all.map(({ completed }) => completed !== undefined)).to.eql([true]);
    expect(rig.run(store.isLocked("s"))).to.equal(false);

    runTask(b.proxy.recover("s"), (error) => expect(error).to.equal(undefined));
    expect(b.write("s", "two")).to.have.property("dlsn");
    rig.pass(second);
    expect(rig.run(store.isLocked("s"))).to.equal(true);
  });

  it("take a stream from an unreachable owner, but from a responsive one only once in 20 seconds", () => {
    const rig = withStreams("s");
    const [a, b] = [proxyOf(rig, "a:1"), proxyOf(rig, "b:1")];
    a.write("s", "one");
    expect(b.write("s", "two", { unreachable: "c:1" })).to.deep.equal({ owner: "a:1" });
    expect(b.write("s", "two", { unreachable: "a:1" })).to.have.property("dlsn");
    for (let n = 0; n < 2; n++) {
      expect(a.write("s", "three", { unreachable: "b:1" })).to.deep.equal({ owner: "b:1" });
      rig.pass(10 * second);
    }
    expect(a.write("s", "three", { unreachable: "b:1" })).to.have.property("dlsn");
    a.metadata.partitioned = true;
    expect(b.write("s", "four", { unreachable: "a:1" })).to.have.property("dlsn");
  });

  it("challenge a silent owner once for all waiting streams, however long they wait for a slot", () => {
    const names = Array.from({ length: 12 }, (_, n) => `s${n}`);
    const rig = withStreams(...names);
    const [a, b, ports] = [proxyOf(rig, "a:1"), proxyOf(rig, "b:1"), rig.ports()];
    for (const name of names) {
      a.write(name, "one");
      b.write(name, "two", { unreachable: "a:1" });
    }
    b.metadata.partitioned = true;
    const { metadata, clock } = ports;
    const limits = { idleTimeout: undefined, concurrentStreamsMax: 3 };
    const proxy = new WriteProxy({ ports, metadata, config: smallSegments, limits, self: "c:1" });
    let [challenges, acked] = [0, 0];
    const [set, multi] = [metadata.set.bind(metadata), metadata.multi.bind(metadata)];
    metadata.set = (path, ...rest) => {
      if (path.includes("/lock/")) challenges += 1;
      set(path, ...rest);
    };
    metadata.multi = (...args) => void clock.at(clock.monotonic() + second / 8, () => multi(...args));
    const done = (_: unknown, written: Written) => (acked += "dlsn" in written ? 1 : 0);
    for (const name of names) proxy.write(name, bytes("three"), undefined, done, { unreachable: "b:1" });
    rig.settle(() => acked === names.length);
    expect(challenges).to.equal(1);
  });

  it("keep a stream that has returned after a takeover", () => {
    const rig = withStreams("s");
    const [a, b, c] = [proxyOf(rig, "a:1"), proxyOf(rig, "b:1"), proxyOf(rig, "c:1")];
    a.write("s", "one");
    b.write("s", "two", { unreachable: "a:1" });
    rig.ask((done) => b.proxy.close(() => done(undefined, undefined)));
    expect(a.write("s", "three")).to.have.property("dlsn");
    expect(c.write("s", "four", { unreachable: "a:1" })).to.deep.equal({ owner: "a:1" });
  });

  it("never take a stream from an Apache writer that holds its lock", () => {
    const rig = withStreams("s");
    const { write, metadata } = proxyOf(rig, "a:1");
    const lock = "/ns/s/<default>/lock/member_b%3A1_s72057594037927936_";
    rig.ask((done) => metadata.create(lock, bytes("b:1"), "ephemeral-sequential", done));
    expect(() => write("s", "one", { unreachable: "b:1" })).to.throw("locked by b:1");
  });

  it("accept records although the previous segment's ledger is lost", () => {
    const rig = withStreams("s");
    const [a, b, { store, ledgers }] = [proxyOf(rig, "a:1"), proxyOf(rig, "b:1"), rig.ports()];
    const origin = { writer: "w", sequence: 1, firstPending: 1, session: "" };
    Object.assign(origin, a.write("s", "one", { origin }));
    expect(a.write("s", "one", { origin })).to.have.property("dlsn");
    rig.ask((done) => a.proxy.close(() => done(undefined, undefined)));
    const [{ ledgerId }] = rig.run(store.read("s")).all;
    rig.ask((done) => ledgers.remove(ledgerId, done));
    const { session } = b.write("s", "one", { origin });
    expect(b.write("s", "two", { origin: { ...origin, sequence: 2, session } })).to.have.property("dlsn");
  });

  it("accept records again after an outage of all bookies has failed a record in flight", () => {
    const rig = withStreams("s");
    const { write } = proxyOf(rig, "a:1");
    write("s", "one");
    rig.pass(second);
    for (const n of [0, 1, 2]) rig.crashBookie(n, "kill");
    expect(() => write("s", "two"))
      .to.throw()
      .with.property("code", "outcome-unknown");
    for (const n of [0, 1, 2]) rig.startBookie(n);
    rig.pass(15 * second);
    expect(write("s", "three")).to.have.property("dlsn");
  });

  it("reject invalid writer ids and sequence numbers", () => {
    const { write } = proxyOf(withStreams("s"), "a:1");
    for (const flaw of [
      { writer: "" },
      { writer: "ä" },
      { writer: "w".repeat(37) },
      { sequence: -1 },
      { firstPending: 2 },
    ])
      expect(() =>
        write("s", "one", { origin: { writer: "w", sequence: 1, firstPending: 1, session: "", ...flaw } }),
      )
        .to.throw()
        .with.property("code", "bad-arguments");
  });

  it("reject queued writes at once when they stop", () => {
    const rig = withStreams("s");
    const { proxy } = proxyOf(rig, "a:1");
    const faults: unknown[] = [];
    proxy.write("s", bytes("one"), undefined, (error) => faults.push(error));
    const whenStopped = rig.ask<unknown[]>((done) => proxy.close(() => done(undefined, [...faults])));
    expect(whenStopped).to.have.length(1);
    expect(whenStopped[0]).to.include({ code: "closed" });
    rig.pass(second);
    expect(faults).to.have.length(1);
  });

  it("reject writes to streams that do not exist", () => {
    const { write } = proxyOf(withStreams(), "a:1");
    expect(() => write("s", "one"))
      .to.throw()
      .with.property("code", "no-such-stream");
  });

  it("permanently reject invalid names, and serve every valid one", () => {
    const rig = withStreams("a/b", "größe", "constructor");
    const { write } = proxyOf(rig, "a:1");
    for (const name of ["", "../x", "a//b", "a/", "/a", "a\u0000", "😀", "x".repeat(2_000_000)])
      expect(() => write(name, "one"), name.slice(0, 9))
        .to.throw("invalid stream name")
        .that.includes({ code: "bad-arguments", retry: "never" });
    for (const name of ["a/b", "größe", "constructor"]) expect(write(name, "one")).to.have.property("dlsn");
    // Only DistributedLog's own tools create such a stream.
    expect(() => write("a b", "one")).to.throw("stream a b does not exist");
    for (const name of ["😀", "a\u0001", "a/b/<default>/lock/0"])
      expect(() => rig.run(rig.ports().store.create(name))).to.throw("invalid stream name");
  });

  it("reject writes to a stream whose metadata is corrupt, and keep serving the others", () => {
    const rig = withStreams("s", "t");
    const { write, metadata } = proxyOf(rig, "a:1");
    rig.ask((done) => metadata.set("/ns/s/<default>/maxtxid", bytes("many"), -1, done));
    expect(() => write("s", "one"))
      .to.throw("corrupt")
      .with.property("code", "damaged");
    expect(write("t", "one")).to.have.property("dlsn");
  });

  it("register under their namespace until they stop", () => {
    const rig = withStreams();
    const [a, b] = [rig.ports().metadata, rig.ports().metadata];
    expect(rig.run(announce(a, "/ns", bytes("a")))).to.equal("/ns/.write_proxy/member_0000000000");
    expect(rig.run(announce(b, "/ns", bytes("b")))).to.equal("/ns/.write_proxy/member_0000000001");
    a.close(() => undefined);
    rig.pass(second);
    expect(rig.ask((done) => b.children("/ns/.write_proxy", done))).to.deep.equal(["member_0000000001"]);
  });
});
