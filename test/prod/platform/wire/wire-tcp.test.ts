import * as net from "node:net";
import * as tls from "node:tls";
import { expect } from "chai";
import type { Address, Listener } from "#core/io/network";
import type { WireProtocol } from "#core/io/wire";
import { Turns } from "#prod/platform/process/turn";
import { listenError } from "#prod/platform/wire/listen-error";
import { WireAcceptor } from "#prod/platform/wire/wire-acceptor";
import { WireTcp, type WireTls } from "#prod/platform/wire/wire-tcp";
import { EchoConnection } from "../../../io-conformance/echo-server.ts";
import { Authority } from "../../support/authority.ts";

const protocol: WireProtocol = { name: "echo", frameBytesMax: 1_000, firstFrameBytesMax: 1_000 };
const turns = new Turns();

describe("foreign protocols over TCP", () => {
  const listeners: Listener[] = [];
  afterEach(() => {
    for (const listener of listeners.splice(0)) listener.close();
  });

  const listen = (address: Address, secured?: WireTls, away: string[] = []): Promise<Address> =>
    new Promise((resolve, reject) => {
      const turnedAway = (_: string, why: string): void => void away.push(why);
      const listener = new WireTcp({ turns, tls: secured }).listen(
        { address, protocol, connectionsMax: 10, turnedAway },
        (connection) => new EchoConnection(connection),
        (error, at) => (error === undefined ? resolve(at) : reject(error)),
      );
      listeners.push(listener);
    });

  /** The result of sending one frame: the response, or why there is none. */
  const ask = (address: Address, secured?: WireTls): Promise<string> =>
    new Promise((resolve) => {
      const connection = new WireTcp({ turns, tls: secured }).connect(address, protocol, {
        opened: () => undefined,
        frame: (frame) => {
          resolve(new TextDecoder().decode(frame));
          connection.close();
        },
        drained: () => undefined,
        closed: (reason, why) => resolve(`${reason}: ${why}`),
      });
      connection.send(new TextEncoder().encode("hello"));
    });

  const refusalOf = (address: Address): Promise<string> =>
    listen(address).then(
      () => "it listens",
      (error: Error) => error.message,
    );

  it("closes only the connection whose handler throws, and reports the exception", async () => {
    const reports: string[] = [];
    const contained = (error: unknown, where: string): void => void reports.push(`${error} (${where})`);
    let accepted = 0;
    const address = await new Promise<Address>((resolve) => {
      const accept = (connection) => {
        const events = new EchoConnection(connection);
        if (accepted++ === 0) events.frame = () => JSON.parse("null").field;
        return events;
      };
      const options = { address: "127.0.0.1:0", protocol, connectionsMax: 10 };
      listeners.push(new WireTcp({ turns, contained }).listen(options, accept, (_, at) => resolve(at)));
    });
    expect(await ask(address)).to.match(/^closed/);
    expect(await ask(address)).to.equal("hello");
    expect(reports).to.have.length(1);
    expect(reports[0]).to.match(/^TypeError.*echo, client 127\.0\.0\.1/);
  });

  it("reports which address it cannot listen on, and what to do", async () => {
    const address = await listen("127.0.0.1:0");
    expect(await refusalOf(address)).to.equal(
      `cannot listen on ${address}: another process is listening there; stop it, or choose another port`,
    );
    expect(await refusalOf("192.0.2.1:2181")).to.equal(
      "cannot listen on 192.0.2.1:2181: this machine has no such address; use one of its addresses, or 0.0.0.0 for all of them",
    );
    expect(await refusalOf("2181")).to.contain("not an address: 2181 (allowed: host:port)");
    const denied = Object.assign(new Error("listen EACCES"), { code: "EACCES" });
    expect(listenError("0.0.0.0:80", denied).message).to.contain("choose a port of 1024 or higher");
  });

  it("uses TLS with clients whose certificate it trusts", async () => {
    const authority = new Authority();
    const secured = (material: WireTls["material"]): WireTls => ({ material, clientAuth: true });
    const server = secured(authority.material(authority.node("n1")));
    const client = secured(authority.material(authority.client("append")));
    const away: string[] = [];
    const address = await listen("127.0.0.1:0", server, away);
    expect(await ask(address, client)).to.equal("hello");
    expect(await ask(await listen("127.0.0.1:0"), client)).to.match(/^protocol: /);
    const strangers = new Authority("strangers");
    const distrustful = secured(strangers.material(authority.client("append")));
    expect(await ask(address, distrustful)).to.match(/^protocol: .*certificate/);
    const { cert, key } = strangers.material(strangers.client("append"));
    const stranger = secured({ ...client.material, cert, key });
    expect(await ask(address, stranger)).to.match(/^(closed|reset): /);
    expect(away[away.length - 1]).to.contain("certificate was rejected: its CA is not in this node's tlsCa");
  });

  it("still responds to a client that has half-closed its TLS connection", async () => {
    const authority = new Authority();
    const material = authority.material(authority.node("n1"));
    const address = await listen("127.0.0.1:0", { material, clientAuth: false });
    const { ca } = material;
    const socket = tls.connect({ port: Number(address.split(":")[1]), host: "127.0.0.1", ca });
    const received: Buffer[] = [];
    socket.on("data", (chunk: Buffer) => received.push(chunk));
    socket.end(Buffer.from([0, 0, 0, 2, 104, 105]));
    await new Promise((resolve) => socket.once("close", resolve));
    expect([...Buffer.concat(received)]).to.deep.equal([0, 0, 0, 2, 104, 105]);
  });

  it("closes only a connection that stalls inside a frame or before its first one", async () => {
    const accepted: EchoConnection[] = [];
    const accept = (connection: EchoConnection["connection"]): EchoConnection => {
      const events = new EchoConnection(connection);
      accepted.push(events);
      return events;
    };
    const door = new WireAcceptor({ address: "", protocol, connectionsMax: 10 }, accept, turns);
    const server = net.createServer({ allowHalfOpen: true }, (socket) => door.adopt(socket));
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    const { port } = server.address() as net.AddressInfo;
    const sockets: net.Socket[] = [];
    for (const bytes of [[], [0, 0, 0, 1, 7, 0], [0, 0, 0, 1, 7]]) {
      const socket = net.connect(port, "127.0.0.1");
      sockets.push(socket);
      await new Promise<void>((resolve) => socket.once("connect", resolve));
      if (bytes.length === 0) continue;
      socket.write(Uint8Array.from(bytes));
      await new Promise((resolve) => socket.once("data", resolve));
    }
    door.sweep();
    expect(accepted.map(({ log }) => log)).to.deep.equal([[], [], []]);
    door.sweep();
    const why = ["closed timeout", "the client stalled before completing a frame"];
    expect(accepted.map(({ log }) => log)).to.deep.equal([why, why, []]);
    server.close();
    door.close();
    for (const socket of sockets) socket.destroy();
  });

  it("forgets a client that disconnects before sending anything", async () => {
    const address = await listen("127.0.0.1:0");
    const port = Number(address.split(":")[1]);
    for (let i = 0; i < 20; i++) {
      const socket = net.connect(port, "127.0.0.1");
      await new Promise<void>((resolve) => socket.once("connect", resolve));
      socket.resetAndDestroy();
    }
    expect(await ask(address)).to.equal("hello");
  });
});
