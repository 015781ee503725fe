import { once } from "node:events";
import * as http from "node:http";
import * as http2 from "node:http2";
import * as net from "node:net";
import { expect } from "chai";
import { decodeResponse } from "#core/commitlog/response-codec";
import { type Connection, frameBytesMax, type Listener } from "#core/io/network";
import { Turns } from "#prod/platform/process/turn";
import { windowBytes } from "#prod/runtime/grpc/grpc-options";
import { TcpNetwork } from "#prod/runtime/lifecycle/network";
import { ignoredEvents } from "../../../support/ignored-events.ts";
import { ping } from "../../support/tls-port.ts";

const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

async function until(what: string, holds: () => boolean): Promise<void> {
  const limit = performance.now() + 5_000;
  while (!holds()) {
    if (performance.now() > limit) throw new Error(`it did not happen: ${what}`);
    await sleep(2);
  }
}

describe("the network", () => {
  const turns = new Turns();
  const refused: string[] = [];
  const network = new TcpNetwork({
    turns,
    refused: (reason) => refused.push(reason),
  });
  const echoed: Connection[] = [];
  let listener: Listener;
  let port: number;

  before(async () => {
    const probe = net.createServer();
    await new Promise<void>((resolve) => probe.listen(0, "127.0.0.1", resolve));
    ({ port } = probe.address() as net.AddressInfo);
    await new Promise((resolve) => probe.close(resolve));
    await new Promise<void>((resolve, reject) => {
      listener = network.listen(
        `127.0.0.1:${port}`,
        (connection) => {
          echoed.push(connection);
          return { ...ignoredEvents, frame: (frame) => void connection.send(frame) };
        },
        (error) => (error === undefined ? resolve() : reject(error)),
      );
    });
  });
  after(() => listener.close());

  /** A dialled connection that records the frames it receives. */
  const dial = (): { frames: Uint8Array[]; closed: string[]; connection: Connection } => {
    const frames: Uint8Array[] = [];
    const closed: string[] = [];
    const connection = network.connect(`127.0.0.1:${port}`, "client", {
      ...ignoredEvents,
      frame: (frame) => frames.push(frame),
      closed: (reason) => closed.push(reason),
    });
    return { frames, closed, connection };
  };

  const works = async (): Promise<void> => {
    const { frames, connection } = dial();
    connection.send(Uint8Array.of(1, 2, 3));
    await until("an echo", () => frames.length === 1);
    connection.close();
  };

  it("distinguishes a host name that does not resolve from a dead process", async () => {
    const closed: string[] = [];
    network.connect("no-such-host.invalid:40911", "client", {
      ...ignoredEvents,
      closed: (reason) => closed.push(reason),
    });
    await until("its end", () => closed.length > 0);
    expect(closed).to.deep.equal(["no-host"]);
  });

  it("raises gRPC's flow-control window", async () => {
    const session = http2.connect(`http://127.0.0.1:${port}`);
    const { initialWindowSize } = await new Promise<http2.Settings>((resolve) =>
      session.once("remoteSettings", resolve),
    );
    expect(initialWindowSize).to.equal(windowBytes);
    session.destroy();
  });

  it("sends the frames of one turn in one write", async () => {
    const { frames, connection } = dial();
    connection.send(Uint8Array.of(0));
    await until("the first echo", () => frames.length === 1);
    const { duplex } = (connection as unknown as { inner: unknown }).inner as {
      duplex: { write: (frames: readonly Uint8Array[], done: () => void) => boolean };
    };
    const sizes: number[] = [];
    const write = duplex.write.bind(duplex);
    duplex.write = (batch, done) => {
      sizes.push(batch.length);
      return write(batch, done);
    };
    for (let i = 0; i < 100; i++) connection.send(Uint8Array.of(i));
    await until("all echoes", () => frames.length === 101);
    expect(sizes).to.deep.equal([100]);
    connection.close();
  });

  const raw = (bytes: string | Buffer): Promise<string> =>
    new Promise((resolve) => {
      let answer = "";
      const socket = net.connect(port, "127.0.0.1", () => socket.write(bytes));
      socket.on("data", (data) => {
        answer += data.toString("latin1");
      });
      socket.on("error", () => socket.destroy());
      socket.once("close", () => resolve(answer));
      setTimeout(() => socket.destroy(), 150);
    });

  it("survives garbage, a partial preface, a preface followed by garbage, and no data", async () => {
    const preface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
    const garbage = Buffer.from(Array.from({ length: 4_096 }, (_, i) => (i * 37) & 255));
    await Promise.all([
      raw(garbage),
      raw("\0"),
      raw(preface.slice(0, 9)),
      raw(preface),
      raw(Buffer.concat([Buffer.from(preface), garbage])),
      raw(Buffer.concat([Buffer.from(preface), Buffer.from([0xff, 0xff, 0xff, 0, 0, 0, 0, 0, 1])])),
      raw(""),
    ]);
    expect(refused.filter((reason) => reason === "garbage").length).to.be.at.least(2);
    await works();
  });

  it("accepts a preface that arrives byte by byte", async () => {
    const socket = net.connect(port, "127.0.0.1");
    await new Promise((resolve) => socket.once("connect", resolve));
    const answered = new Promise<Buffer>((resolve) => socket.once("data", resolve));
    for (const byte of Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0", "latin1")) {
      socket.write(Buffer.from([byte]));
      await sleep(1);
    }
    // The server's own settings frame.
    expect((await answered)[3]).to.equal(4);
    socket.destroy();
  });

  const greeting = (version: number, service: number): Buffer =>
    Buffer.from([0x51, 0x4c, 0x4f, 0x47, version, service, 0, 0]);

  it("accepts a greeting that arrives byte by byte, followed by a frame", async () => {
    const socket = net.connect(port, "127.0.0.1");
    let answer = Buffer.alloc(0);
    socket.on("data", (data) => {
      answer = Buffer.concat([answer, data]);
    });
    for (const byte of Buffer.concat([greeting(1, 3), Buffer.from([0, 0, 0, 2, 7, 8])])) {
      socket.write(Buffer.from([byte]));
      await sleep(1);
    }
    const echo = Buffer.concat([greeting(1, 0), Buffer.from([0, 0, 0, 2, 7, 8])]);
    await until("answer and echo", () => answer.length >= echo.length);
    expect(answer).to.deep.equal(echo);
    socket.destroy();
  });

  it("reports an unknown version or service in a greeting", async () => {
    expect(await raw(greeting(9, 3))).to.contain("version 9, but this node speaks version 1");
    expect(await raw(greeting(1, 9))).to.contain("a service that this node does not know");
  });

  it("closes a connection on an oversized frame before buffering any of it", async () => {
    const before = echoed.length;
    const answer = await raw(Buffer.concat([greeting(1, 3), Buffer.from([0x7f, 0xff, 0xff, 0xff, 1, 2])]));
    expect(echoed.length).to.equal(before + 1);
    expect(Buffer.from(answer, "latin1").subarray(8)).to.deep.equal(Buffer.from([255, 255, 255, 255]));
    await works();
  });

  it("reserves memory for peers' frames, however many clients leave theirs partly sent @slow", async () => {
    const length = Buffer.alloc(4);
    length.writeUInt32BE(frameBytesMax);
    // Enough to make a node allocate memory for the whole frame.
    const half = Buffer.concat([greeting(1, 3), Buffer.from([0, 0, 0, 1, 7]), length]);
    const clients: net.Socket[] = [];
    let closed = 0;
    const before = refused.length;
    for (let n = 0; n < 32; n++) {
      const client = net.connect(port, "127.0.0.1", () => client.write(half));
      client.on("error", () => undefined);
      client.once("data", () => client.write(Buffer.alloc(frameBytesMax / 4 + 1)));
      client.once("close", () => closed++);
      clients.push(client);
    }
    await until("the refusal of what is too much", () => closed >= 4);
    expect(new Set(refused.slice(before))).to.deep.equal(new Set(["too-many"]));
    const back: number[] = [];
    const peer = network.connect(`127.0.0.1:${port}`, "peer-bulk", {
      opened: () => {
        for (const bytes of [1, frameBytesMax]) peer.send(new Uint8Array(bytes));
      },
      frame: (frame) => back.push(frame.length),
      drained: () => undefined,
      closed: (reason) => back.push(reason.length),
    });
    await until("the echo of a frame of the largest size", () => back.length > 1);
    expect(back).to.deep.equal([1, frameBytesMax]);
    peer.close();
    for (const client of clients) client.destroy();
  });

  it("distinguishes a dead process from a graceful close", async () => {
    const ends: string[] = [];
    const server = net.createServer((socket) => {
      socket.write(greeting(1, 0));
      if (ends.length === 0) socket.end(Buffer.from([255, 255, 255, 254]));
      else if (ends.length === 1) socket.end();
      else socket.resetAndDestroy();
    });
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    const { port: there } = server.address() as net.AddressInfo;
    for (let n = 0; n < 3; n++) {
      network.connect(`127.0.0.1:${there}`, "client", {
        ...ignoredEvents,
        closed: (reason) => ends.push(reason),
      });
      await until("an end", () => ends.length > n);
    }
    expect(ends).to.deep.equal(["closed", "reset", "reset"]);
    server.close();
  });

  it("disconnects a client that signals a close but keeps its socket open", async () => {
    const socket = net.connect({ host: "127.0.0.1", port, allowHalfOpen: true });
    const ended = new Promise<void>((resolve) => socket.once("end", resolve));
    socket.resume();
    socket.write(Buffer.concat([greeting(1, 3), Buffer.from([255, 255, 255, 254])]));
    await ended;
    socket.destroy();
  });

  it("sends a reason instead of a welcome when the node closes a connection immediately", async () => {
    const turnedAway: string[] = [];
    const full = "it has one already";
    const strict = new TcpNetwork({ turns, full, refused: (reason) => turnedAway.push(reason) });
    const probe = net.createServer();
    await new Promise<void>((resolve) => probe.listen(0, "127.0.0.1", resolve));
    const { port: there } = probe.address() as net.AddressInfo;
    await new Promise((resolve) => probe.close(resolve));
    const closing = await new Promise<Listener>((resolve) => {
      const opened = strict.listen(
        `127.0.0.1:${there}`,
        (connection) => {
          connection.close();
          return ignoredEvents;
        },
        () => resolve(opened),
      );
    });
    const seen: string[] = [];
    const asked = strict.connect(`127.0.0.1:${there}`, "client", {
      opened: () => void asked.send(ping),
      frame: (frame) => {
        const fault = decodeResponse(frame);
        seen.push(fault.type === "fault" ? `${fault.code}: ${fault.message}` : fault.type);
      },
      drained: () => undefined,
      closed: (reason) => seen.push(reason),
    });
    strict.connect(`127.0.0.1:${there}`, "peer-bulk", {
      opened: () => seen.push("opened"),
      frame: () => seen.push("frame"),
      drained: () => undefined,
      closed: (reason) => seen.push(`peer ${reason}`),
    });
    await until("both ends", () => seen.length > 2);
    await sleep(20);
    expect(seen).to.have.members([
      `pending-full: 127.0.0.1:${there}: it has one already`,
      "closed",
      "peer protocol",
    ]);
    expect(turnedAway).to.deep.equal(["too-many", "too-many"]);
    closing.close();
  });

  it("closes with reason protocol when another kind of server responds", async () => {
    const server = net.createServer((socket) => socket.end("HTTP/1.1 200 OK\r\n\r\n"));
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    const { port: there } = server.address() as net.AddressInfo;
    const closed = await new Promise<string>((resolve) => {
      network.connect(`127.0.0.1:${there}`, "peer-bulk", { ...ignoredEvents, closed: resolve });
    });
    expect(closed).to.equal("protocol");
    server.close();
  });

  it("explains to an HTTP/1 client what this port is", async () => {
    const answer = await new Promise<http.IncomingMessage>((resolve, reject) => {
      http.get({ host: "127.0.0.1", port, path: "/metrics" }, resolve).on("error", reject);
    });
    expect(answer.statusCode).to.equal(400);
    const body = await new Promise<string>((resolve) => {
      let text = "";
      answer.on("data", (data: Buffer) => {
        text += data.toString();
      });
      answer.on("end", () => resolve(text));
    });
    expect(body).to.contain("speaks gRPC and frames");
    expect(refused).to.include("http1");
  });

  it("serves another client alongside a thousand idle connections", async function () {
    this.timeout(60_000);
    const idle: net.Socket[] = [];
    while (idle.length < 1_000) {
      // The listen backlog of macOS is 128.
      const batch = Array.from({ length: 100 }, () =>
        net.connect(port, "127.0.0.1").on("error", () => undefined),
      );
      await Promise.all(batch.map((socket) => once(socket, "connect")));
      idle.push(...batch);
      await works();
    }
    for (const socket of idle) socket.destroy();
  });
});
