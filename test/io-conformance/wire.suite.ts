import { expect } from "chai";
import { concatBytes, getU32, putU32 } from "#core/base/bytes";
import type { Address, Listener } from "#core/io/network";
import type {
  AcceptedEvents,
  OutboundWire,
  WireConnection,
  WireListenOptions,
  WireProtocol,
} from "#core/io/wire";
import { EchoConnection } from "./echo-server.ts";
import type { MakeWireWorld, RawClient, WireWorld } from "./wire-world.ts";

const protocol: WireProtocol = {
  name: "echo",
  frameBytesMax: 1_024 * 1_024,
  firstFrameBytesMax: 1_000,
  words: ["ruok", "stat"],
};

function framed(...frames: readonly Uint8Array[]): Uint8Array {
  return concatBytes(
    frames.flatMap((frame) => {
      const length = new Uint8Array(4);
      putU32(length, 0, frame.length);
      return [length, frame];
    }),
  );
}

function unframed(chunks: readonly Uint8Array[]): Uint8Array[] {
  const bytes = concatBytes(chunks);
  const frames: Uint8Array[] = [];
  let at = 0;
  while (at + 4 <= bytes.length && at + 4 + getU32(bytes, at) <= bytes.length) {
    const end = at + 4 + getU32(bytes, at);
    frames.push(bytes.slice(at + 4, end));
    at = end;
  }
  expect(at, "no byte is left over").to.equal(bytes.length);
  return frames;
}

const text = (word: string): Uint8Array => new TextEncoder().encode(word);
const textOf = (chunks: readonly Uint8Array[]): string => new TextDecoder().decode(concatBytes(chunks));
const sizeOf = (chunks: readonly Uint8Array[]): number =>
  chunks.reduce((bytes, chunk) => bytes + chunk.length, 0);
const numbered = (count: number, bytes = 8): Uint8Array[] =>
  Array.from({ length: count }, (_, i) => {
    const frame = new Uint8Array(bytes);
    putU32(frame, 0, i);
    return frame;
  });

interface Server {
  readonly address: Address;
  readonly accepted: EchoConnection[];
  readonly listener: Listener;
}

async function listen<Events extends AcceptedEvents>(
  world: WireWorld,
  accept: (connection: WireConnection) => Events | undefined,
  options: Partial<WireListenOptions> = {},
): Promise<{ readonly address: Address; readonly listener: Listener }> {
  let outcome: { readonly error: Error | undefined; readonly address: Address } | undefined;
  const all = { address: `${world.host}:0`, protocol, connectionsMax: 100, ...options };
  const listener = world.server.listen(all, accept, (error, address) => {
    outcome = { error, address };
  });
  expect(outcome, "told in a turn of its own").to.equal(undefined);
  await world.settle(() => outcome !== undefined);
  const { error, address } = outcome as unknown as { error: Error | undefined; address: Address };
  if (error !== undefined) throw error;
  return { address, listener };
}

async function echo(world: WireWorld, options: Partial<WireListenOptions> = {}): Promise<Server> {
  const accepted: EchoConnection[] = [];
  const accept = (connection: WireConnection): EchoConnection => {
    const events = new EchoConnection(connection);
    accepted.push(events);
    return events;
  };
  return { ...(await listen(world, accept, options)), accepted };
}

/** A client of the port that records its events. */
function dial(world: WireWorld, address: Address) {
  const frames: Uint8Array[] = [];
  const log: string[] = [];
  const connection: OutboundWire = world.client.connect(address, protocol, {
    opened: () => log.push("opened"),
    frame: (frame) => frames.push(frame),
    drained: () => log.push("drained"),
    closed: (reason) => log.push(`closed ${reason}`),
  });
  return { connection, frames, log };
}

/** The contract of `core/io/wire.ts`, without faults. */
export function wireSuite(make: MakeWireWorld): void {
  describe("foreign protocols", () => {
    let world: WireWorld;
    beforeEach(async () => {
      world = await make();
    });
    afterEach(() => world.dispose());

    frameTests(() => world);
    limitTests(() => world);
    endTests(() => world);
    listenTests(() => world);
  });
}

function frameTests(world: () => WireWorld): void {
  const answered = async (client: RawClient, bytes: number): Promise<Uint8Array[]> => {
    await world().settle(() => sizeOf(client.received) >= bytes);
    return unframed(client.received);
  };

  it("reads frames that arrive byte by byte, and many in one chunk", async () => {
    const { address } = await echo(world());
    const frames = [text("a"), text(""), text("frame"), new Uint8Array(0), text("end")];
    const bytes = framed(...frames);
    const slow = world().raw(address, protocol);
    for (let at = 0; at < bytes.length; at++) {
      slow.write(bytes.slice(at, at + 1));
      await world().pass(300);
    }
    const quick = world().raw(address, protocol);
    quick.write(bytes);
    for (const client of [slow, quick])
      expect((await answered(client, bytes.length)).map((frame) => textOf([frame]))).to.deep.equal(
        frames.map((frame) => textOf([frame])),
      );
  });

  it("answers thousands of pipelined frames in order, and large ones between them", async () => {
    const { address } = await echo(world());
    const frames = [...numbered(5_000), ...numbered(3, protocol.frameBytesMax), ...numbered(100)];
    const bytes = framed(...frames);
    const client = world().raw(address, protocol);
    client.write(bytes);
    const answers = await answered(client, bytes.length);
    expect(answers.length).to.equal(frames.length);
    const differing = answers.findIndex((frame, i) => Buffer.compare(frame, frames[i] as Uint8Array) !== 0);
    expect(differing).to.equal(-1);
  });

  it("stops reading from a client that does not read its responses, and resumes when it does", async () => {
    const { address, accepted } = await echo(world());
    const client = world().raw(address, protocol);
    const frames = [text("hello"), ...numbered(400, 64 * 1_024)];
    client.pause();
    for (const frame of frames) client.write(framed(frame));
    await world().settle(() => accepted[0]?.pauses === 1);
    const [server] = accepted as [EchoConnection];
    const { frames: before } = server;
    await world().pass(50_000);
    expect(server.frames, "nothing is delivered to a server that paused").to.equal(before);
    expect(before).to.be.lessThan(frames.length);
    client.resume();
    const answers = await answered(client, sizeOf(frames) + 4 * frames.length);
    expect(answers.slice(1).every((frame, i) => getU32(frame, 0) === i)).to.equal(true);
  });

  it("carries frames of its own client, including those sent before it opened", async () => {
    const { address, accepted } = await echo(world());
    const { connection, frames, log } = dial(world(), address);
    for (const frame of numbered(200)) connection.send(frame.subarray(0, 3), [frame.subarray(3)]);
    expect(log).to.deep.equal([]);
    await world().settle(() => frames.length === 200);
    expect(frames.map((frame) => getU32(frame, 0))).to.deep.equal(Array.from({ length: 200 }, (_, i) => i));
    expect(log).to.deep.equal(["opened"]);
    expect(accepted[0]?.connection.remote.host).to.match(/^[\d.]+$/);
    expect(accepted[0]?.connection.remote.port).to.be.greaterThan(0);
  });

  it("answers a four-letter word in plain text and closes", async () => {
    const { address } = await echo(world());
    const nc = world().raw(address, protocol);
    nc.write(text("ru"));
    await world().pass(2_000);
    nc.write(text("ok\n"));
    await world().settle(() => nc.isOver);
    expect(textOf(nc.received)).to.equal("ruok: I am ok");
    const { connection, frames, log } = dial(world(), address);
    connection.sendWord("stat");
    await world().settle(() => log.length === 2);
    expect(textOf(frames)).to.equal("stat: I am ok");
    expect(log).to.deep.equal(["opened", "closed closed"]);
  });
}

function limitTests(world: () => WireWorld): void {
  const refused = async (bytes: Uint8Array): Promise<{ client: RawClient; server: EchoConnection }> => {
    const { address, accepted } = await echo(world());
    const client = world().raw(address, protocol);
    client.write(bytes);
    await world().settle(() => client.isOver);
    return { client, server: accepted[0] as EchoConnection };
  };

  it("breaks the connection on a first frame above its limit, and reports why", async () => {
    const { server } = await refused(framed(new Uint8Array(protocol.firstFrameBytesMax + 1)));
    expect(server.frames).to.equal(0);
    expect(server.log).to.deep.equal([
      "closed protocol",
      "a first frame of 1001 bytes, and echo allows 1000",
    ]);
  });

  it("breaks the connection on a later frame above the general limit, after the responses to earlier ones", async () => {
    const oversized = new Uint8Array(4);
    putU32(oversized, 0, protocol.frameBytesMax + 1);
    const { client, server } = await refused(concatBytes([framed(text("one"), text("two")), oversized]));
    expect(unframed(client.received).map((frame) => textOf([frame]))).to.deep.equal(["one", "two"]);
    expect(server.log[1]).to.equal("a frame of 1048577 bytes, and echo allows 1048576");
  });

  it("does not mistake text for a frame, and accepts a word only at the start", async () => {
    expect((await refused(text("GET / HTTP/1.1\r\n\r\n"))).server.log[1]).to.contain('("GET ")');
    const { server } = await refused(concatBytes([framed(text("one")), text("ruok")]));
    expect(server.log[0]).to.equal("closed protocol");
  });

  it("breaks the connection when its own side sends too large a frame", async () => {
    const { address } = await echo(world());
    const { connection, log } = dial(world(), address);
    await world().settle(() => log.length === 1);
    connection.send(new Uint8Array(protocol.frameBytesMax + 1));
    expect(log).to.deep.equal(["opened"]);
    await world().settle(() => log.length === 2);
    expect(log[1]).to.equal("closed protocol");
  });
}

function endTests(world: () => WireWorld): void {
  it("still responds to a client that has sent its FIN, even with late responses", async () => {
    const asked: Uint8Array[] = [];
    let ended = 0;
    let server: WireConnection | undefined;
    const { address } = await listen(world(), (connection) => {
      server = connection;
      return {
        frame: (frame) => asked.push(frame),
        drained: () => undefined,
        ended: () => {
          ended += 1;
        },
        closed: () => undefined,
      };
    });
    const raw = world().raw(address, protocol);
    raw.write(framed(text("one"), text("two")));
    raw.end();
    await world().settle(() => ended === 1);
    await world().pass(20_000);
    expect(raw.isOver).to.equal(false);
    for (const frame of asked) server?.send(frame);
    server?.close();
    await world().settle(() => raw.isOver);
    expect(unframed(raw.received).map((frame) => textOf([frame]))).to.deep.equal(["one", "two"]);
  });

  it("notifies its own client of the close after the last response", async () => {
    const { address } = await echo(world());
    const { connection, frames, log } = dial(world(), address);
    for (const frame of numbered(100)) connection.send(frame);
    connection.end();
    await world().settle(() => log.length === 2);
    expect(frames.length).to.equal(100);
    expect(log).to.deep.equal(["opened", "closed closed"]);
  });

  it("delivers the data that preceded the FIN to a server that had paused", async () => {
    const log: string[] = [];
    let server: WireConnection | undefined;
    const { address } = await listen(world(), (connection) => {
      server = connection;
      return {
        frame: (frame) => {
          log.push(textOf([frame]));
          connection.pause();
        },
        drained: () => undefined,
        ended: () => log.push("ended"),
        closed: (reason) => log.push(reason),
      };
    });
    const raw = world().raw(address, protocol);
    raw.write(framed(text("one"), text("two")));
    raw.end();
    for (const expected of [["one"], ["one", "two"], ["one", "two", "ended"]]) {
      await world().settle(() => log.length === expected.length);
      await world().pass(10_000);
      expect(log).to.deep.equal(expected);
      server?.resume();
    }
    server?.close();
    await world().settle(() => raw.isOver);
  });

  it("drops a partial frame at a FIN, and reports a connection that is reset", async () => {
    const { address, accepted } = await echo(world());
    const half = world().raw(address, protocol);
    half.write(framed(text("whole"), text("half")).slice(0, -2));
    half.end();
    await world().settle(() => half.isOver);
    expect(accepted[0]?.frames).to.equal(1);
    const broken = world().raw(address, protocol);
    broken.write(framed(text("one")));
    await world().settle(() => accepted[1]?.frames === 1);
    broken.reset();
    await world().settle(() => accepted[1]?.isDone === true);
    expect(accepted[1]?.log[0]).to.equal("closed reset");
  });

  it("makes no more callbacks on a side that closed, even for frames already received", async () => {
    const log: string[] = [];
    const { address } = await listen(world(), (connection) => ({
      frame: (frame) => {
        log.push(textOf([frame]));
        connection.close();
      },
      drained: () => log.push("drained"),
      ended: () => log.push("ended"),
      closed: () => log.push("closed"),
    }));
    const raw = world().raw(address, protocol);
    raw.write(framed(text("one"), text("two")));
    await world().settle(() => raw.isOver);
    raw.end();
    await world().pass(20_000);
    expect(log).to.deep.equal(["one"]);
  });
}

function listenTests(world: () => WireWorld): void {
  it("listens on several ports of a machine, each with a server of its own", async () => {
    const servers = [await echo(world()), await echo(world()), await echo(world())];
    expect(new Set(servers.map(({ address }) => address)).size).to.equal(3);
    const clients = servers.map(({ address }) => dial(world(), address));
    for (const { connection } of clients) connection.send(text("hi"));
    await world().settle(() => clients.every(({ frames }) => frames.length === 1));
    expect(servers.map(({ accepted }) => accepted.length)).to.deep.equal([1, 1, 1]);
    servers[0]?.listener.close();
    await world().settle(() => clients[0]?.log.length === 2);
    expect(clients.map(({ log }) => log.length)).to.deep.equal([2, 1, 1]);
    const late = dial(world(), servers[0]?.address as Address);
    await world().settle(() => late.log.length === 1);
    expect(late.log).to.deep.equal(["closed refused"]);
  });

  it("closes connections above its limit and unwanted ones, and accepts the next when one has left", async () => {
    const away: string[] = [];
    const turnedAway = (host: string, why: string): void => void away.push(`${host} ${why}`);
    const { address, accepted } = await echo(world(), { connectionsMax: 1, turnedAway });
    const first = dial(world(), address);
    await world().settle(() => accepted.length === 1);
    const second = world().raw(address, protocol);
    await world().settle(() => second.isOver);
    expect(away.length).to.equal(1);
    expect(away[0]).to.match(/^[\d.]+ 1 connections are open$/);
    first.connection.close();
    await world().settle(() => accepted[0]?.isDone === true);
    await world().pass(50_000);
    const third = dial(world(), address);
    third.connection.send(text("hi"));
    await world().settle(() => third.frames.length === 1);
    const unwanted = await listen(world(), () => undefined);
    const raw = world().raw(unwanted.address, protocol);
    await world().settle(() => raw.isOver);
  });

  it("names the address that is in use", async () => {
    const { address } = await echo(world());
    const error = await echo(world(), { address }).then(
      () => undefined,
      (refused: Error) => refused,
    );
    expect(error?.message).to.contain(address);
  });
}
