import { expect } from "chai";
import { compareDlsn, type Dlsn, firstDlsn } from "#core/stream/dlsn";
import { StreamFault } from "#core/stream/fault";
import { ProxyClient } from "#core/stream/proxy-client";
import { announce, encodeMember, ProxyMembers } from "#core/stream/proxy-members";
import type { ProxyLinkEvents, ProxyNetwork } from "#core/stream/proxy-protocol";
import { ProxySession } from "#core/stream/proxy-session";
import { StreamReader } from "#core/stream/stream-reader";
import { WriteProxy } from "#core/stream/write-proxy";
import { StreamRig, smallSegments } from "./stream-rig.ts";

const second = 1_000_000;
const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);

describe("a client of write proxies", function () {
  this.timeout(60_000);

  /**
   * Proxies in one world, and a network between them and a client. The only fault is the loss of a whole
   * proxy.
   */
  class Proxies implements ProxyNetwork {
    readonly rig: StreamRig;
    responseDelay = 0;
    private readonly running = new Map<
      string,
      { proxy: WriteProxy; ports: ReturnType<StreamRig["ports"]> }
    >();
    private readonly links = new Map<string, Set<ProxyLinkEvents>>();

    constructor(rig: StreamRig) {
      this.rig = rig;
    }

    start(port: number): void {
      const self = `127.0.0.1:${port}`;
      const ports = this.rig.ports();
      const { metadata } = ports;
      const proxy = new WriteProxy({ ports, metadata, namespace: "/ns", config: smallSegments, self });
      this.running.set(self, { proxy, ports });
      const at = { host: "127.0.0.1", port };
      this.rig.run(announce(metadata, "/ns", encodeMember({ service: at, stats: at, shard: port })));
    }

    stop(port: number): void {
      const running = this.running.get(`127.0.0.1:${port}`);
      if (running === undefined) throw new Error(`no proxy ${port}`);
      this.rig.ask<void>((done) => running.proxy.close(() => done(undefined, undefined)));
      running.ports.metadata.close(() => undefined);
      this.end(port);
    }

    kill(port: number): void {
      this.running.get(`127.0.0.1:${port}`)?.ports.metadata.close(() => undefined);
      this.end(port);
    }

    private end(port: number): void {
      const address = `127.0.0.1:${port}`;
      this.running.delete(address);
      for (const events of this.links.get(address) ?? []) events.lost("it ended");
      this.links.delete(address);
    }

    dial(address: string, events: ProxyLinkEvents) {
      const { clock } = this.rig.ports();
      const running = this.running.get(address);
      const session = running && new ProxySession(running.proxy);
      const links = this.links.get(address) ?? new Set();
      this.links.set(address, links.add(events));
      clock.soon(() => (running === undefined ? events.lost("connection refused") : events.opened()));
      return {
        send: (write: Parameters<ProxySession["receive"]>[0]) =>
          session?.receive(write, (outcome) =>
            clock.at(clock.monotonic() + this.responseDelay, () => events.answered(write.id, outcome)),
          ),
        ping: (onResponse: () => void) => clock.soon(onResponse),
        close: () => void links.delete(events),
      };
    }
  }

  const clientOf = (proxies: Proxies): ProxyClient => {
    const ports = proxies.rig.ports();
    const client = new ProxyClient(
      { clock: ports.clock, random: proxies.rig.world.randomPort(ports.process) },
      proxies,
    );
    new ProxyMembers(ports, "/ns/.write_proxy", (addresses) => client.setProxies(addresses));
    return client;
  };
  const records = (rig: StreamRig, stream: string, count: number): string[] => {
    const reader = new StreamReader(rig.ports(), stream, { dlsn: firstDlsn });
    const read: string[] = [];
    while (read.length < count)
      for (const { payload } of rig.run(reader.next()) ?? []) read.push(new TextDecoder().decode(payload));
    return read;
  };

  it("does not wait again for a proxy that is still silent", () => {
    const rig = new StreamRig(1, 0);
    const { clock } = rig.ports();
    let redirects = 0;
    const dial: ProxyNetwork["dial"] = (address, events) => {
      if (address === "b:1") clock.soon(() => events.opened());
      const send = ({ id, unreachable }) => {
        if (unreachable !== "a:1") redirects += 1;
        clock.soon(() => events.answered(id, unreachable === "a:1" ? { dlsn: firstDlsn } : { owner: "a:1" }));
      };
      return { send, ping: (onResponse) => clock.soon(onResponse), close: () => undefined };
    };
    const client = new ProxyClient({ clock, random: { draw: () => 0 } }, { dial });
    client.setProxies(["b:1"]);
    const timeOf = (stream: string): number => {
      const startedAt = clock.monotonic();
      rig.ask((done) => client.write(stream, bytes("one"), undefined, done));
      return clock.monotonic() - startedAt;
    };
    expect(timeOf("s")).to.be.at.least(3 * second);
    for (let n = 0; n < 10; n++) {
      rig.pass(second);
      expect(timeOf(`s${n}`)).to.be.below(0.6 * second);
    }
    expect(redirects).to.be.at.least(11);
  });

  it("writes every record once and in order while proxies stop and start", () => {
    const rig = new StreamRig();
    for (const name of ["s", "t"]) rig.run(rig.ports().store.create(name));
    const proxies = new Proxies(rig);
    for (const port of [1, 2]) proxies.start(port);
    const client = clientOf(proxies);
    const places: Dlsn[] = [];
    let written = 0;
    const write = (count: number): void => {
      for (let n = 0; n < count; n++) {
        client.write("s", bytes(`record ${written}`), undefined, (error, dlsn) => {
          if (error !== undefined) throw error;
          places.push(dlsn);
        });
        client.write("t", bytes(`record ${written++}`), undefined, (error) => {
          if (error !== undefined) throw error;
        });
      }
    };
    write(50);
    proxies.start(3);
    for (const port of [1, 2]) {
      write(50);
      proxies.stop(port);
      write(50);
      rig.pass(second / 10);
    }
    rig.settle(() => places.length === 250);
    expect([...places].sort(compareDlsn)).to.deep.equal(places);
    const wanted = Array.from({ length: 250 }, (_, n) => `record ${n}`);
    for (const stream of ["s", "t"]) expect(records(rig, stream, 250)).to.deep.equal(wanted);
  });

  it("resends a record in flight to the next proxy, which stores it once", () => {
    const rig = new StreamRig();
    rig.run(rig.ports().store.create("s"));
    const proxies = new Proxies(rig);
    proxies.start(1);
    const client = clientOf(proxies);
    const write = (payload: string): Dlsn =>
      rig.ask((done) => client.write("s", bytes(payload), undefined, done));
    write("one");
    let result: Error | Dlsn | undefined;
    client.write("s", bytes("two"), undefined, (error, dlsn) => {
      result = error ?? dlsn;
    });
    proxies.kill(1);
    proxies.start(2);
    write("three");
    expect(result).to.include({ segment: 1, entryId: 1, slot: 0 });
    // The second one had reached the bookies.
    expect(records(rig, "s", 3)).to.deep.equal(["one", "two", "three"]);
  });

  it("reports why a record is waiting, until it is written", () => {
    const rig = new StreamRig();
    for (const n of [1, 2]) rig.crashBookie(n, "kill");
    rig.pass(30 * second);
    rig.run(rig.ports().store.create("s"));
    const proxies = new Proxies(rig);
    proxies.start(1);
    const client = clientOf(proxies);
    let isWritten = false;
    client.write("s", bytes("one"), undefined, () => {
      isWritten = true;
    });
    rig.settle(
      () => client.whyWaiting("s")?.includes("3 bookies are needed, but only 1 are writable") === true,
    );
    rig.startBookie(2);
    rig.settle(() => isWritten);
    expect(client.whyWaiting("s")).to.equal(undefined);
  });

  it("waits for a proxy that answers pings, but is always slower than the response timeout", () => {
    const rig = new StreamRig();
    rig.run(rig.ports().store.create("s"));
    const proxies = new Proxies(rig);
    proxies.start(1);
    proxies.responseDelay = 12 * second;
    const results: unknown[] = [];
    clientOf(proxies).write("s", bytes("a"), undefined, (error) => results.push(error));
    rig.pass(60 * second);
    expect(results).to.deep.equal([undefined]);
  });

  it("keeps a record for as long as its caller's timeout", () => {
    const rig = new StreamRig();
    rig.run(rig.ports().store.create("s"));
    const proxies = new Proxies(rig);
    const results: unknown[] = [];
    clientOf(proxies).write("s", bytes("a"), undefined, (error) => results.push(error), 90 * second);
    rig.pass(60 * second);
    proxies.start(1);
    rig.pass(5 * second);
    expect(results).to.deep.equal([undefined]);
  });

  for (const count of [2, 4])
    it(`finds the one of ${count} proxies that accepts a stream, while all refuse another stream`, () => {
      const addresses = Array.from({ length: count }, (_, n) => `proxy-${n}:1`);
      for (const accepting of addresses) {
        const rig = new StreamRig();
        const { clock, process } = rig.ports();
        let hasRecovered = false;
        const dial = (address, events) => {
          clock.soon(() => events.opened(false));
          const respond = ({ id, stream }) =>
            hasRecovered && address === accepting && stream === "s"
              ? events.answered(id, { dlsn: firstDlsn })
              : events.answered(id, { fault: new StreamFault("unavailable", "refused") });
          return {
            send: (write) => clock.at(clock.monotonic() + 1_000, () => respond(write)),
            ping: (onResponse) => clock.soon(onResponse),
            close: () => undefined,
          };
        };
        const client = new ProxyClient({ clock, random: rig.world.randomPort(process) }, { dial });
        client.setProxies(addresses);
        const results: unknown[] = [];
        client.write("refused", bytes("a"), undefined, () => undefined);
        rig.pass(second / 10);
        client.write("s", bytes("a"), undefined, (error) => results.push(error));
        rig.pass(8 * second);
        hasRecovered = true;
        rig.pass((count + 1) * second);
        expect(results, accepting).to.deep.equal([undefined]);
      }
    });

  it("gives up on a record that no proxy accepts", () => {
    const rig = new StreamRig();
    const lonely = clientOf(new Proxies(rig));
    expect(lonely.whyWaiting("s")).to.equal(undefined);
    lonely.write("s", bytes("none"), undefined, () => undefined);
    expect(lonely.whyWaiting("s")).to.equal("no proxy is available");
    expect(() => rig.ask((done) => lonely.write("s", bytes("one"), undefined, done))).to.throw(
      "no proxy is available",
    );
  });
});
