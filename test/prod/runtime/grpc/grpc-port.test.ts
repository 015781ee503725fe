import type * as http2 from "node:http2";
import * as net from "node:net";
import * as tls from "node:tls";
import { Client, credentials, status } from "@grpc/grpc-js";
import { expect } from "chai";
import { Authority } from "../../support/authority.ts";
import { OneNode } from "../../support/one-node.ts";
import { appendOf, connected, framed, getOf, RawCall, tailOf, takenBack } from "../../support/raw-calls.ts";
import { Port } from "../../support/tls-port.ts";

const mebibyte = 1_024 * 1_024;
const permissionDenied = "7";
const unimplemented = "12";
/** HTTP/2's own code, which gRPC calls `RESOURCE_EXHAUSTED`. */
const enhanceYourCalm = 11;

async function until(what: string, holds: () => boolean): Promise<void> {
  const limit = performance.now() + 10_000;
  while (!holds()) {
    if (performance.now() > limit) throw new Error(`it did not happen: ${what}`);
    await new Promise((resolve) => setTimeout(resolve, 2));
  }
}

/** A complete call with one message. */
async function whole(
  session: http2.ClientHttp2Session,
  method: string,
  message: Uint8Array,
  headers: http2.OutgoingHttpHeaders = {},
): Promise<RawCall> {
  const call = new RawCall(session, method, headers);
  call.stream.end(message);
  await call.closed;
  return call;
}

describe("gRPC on a node's port", function () {
  this.timeout(30_000);
  let node: OneNode;
  before(async () => {
    node = await OneNode.start({ connectionsMax: "9" });
  });
  after(() => node.stop());

  /** Makes unrelated calls. By the time they finish, the node has done its pending asynchronous work. */
  const meanwhile = async (): Promise<void> => {
    const session = await connected(node.port);
    for (let n = 0; n < 50; n++)
      expect((await whole(session, "ReadIndex", framed(new Uint8Array()))).status).to.equal("0");
    session.destroy();
  };

  describe("with incomplete requests", () => {
    /** Starts calls until one is refused. Each sends `bytes` and then stalls. */
    const stallUntilRefused = async (method: string, bytes: Uint8Array): Promise<number> => {
      const session = await connected(node.port);
      const calls: RawCall[] = [];
      const refused = (): RawCall | undefined =>
        calls.find(({ stream }) => stream.rstCode !== 0 && stream.closed);
      while (refused() === undefined && calls.length < 40) {
        const call = new RawCall(session, method);
        calls.push(call);
        await call.write(bytes);
        // The server's refusal for lack of buffer space may still be in flight.
        if (calls.length * bytes.length > 47 * mebibyte) await meanwhile();
      }
      expect(refused()?.stream.rstCode).to.equal(enhanceYourCalm);
      session.destroy();
      return calls.length * bytes.length;
    };

    for (const [what, method, bytes] of [
      [
        "messages that stop before their end",
        "Append",
        framed(new Uint8Array(4 * mebibyte - 1), 4 * mebibyte),
      ],
      ["messages whose call is not ended", "Append", appendOf(new Uint8Array(4 * mebibyte))],
      ["half a batch of a stream", "AppendStream", framed(new Uint8Array(4 * mebibyte - 1), 4 * mebibyte)],
    ] as const)
      it(`buffers 48 MiB for all calls together: ${what} @slow`, async () => {
        expect(await stallUntilRefused(method, bytes)).to.be.within(48 * mebibyte, 57 * mebibyte);
        // The closed connection's budget is available again.
        expect(await stallUntilRefused(method, bytes)).to.be.within(48 * mebibyte, 57 * mebibyte);
        const session = await connected(node.port);
        const { status } = await whole(session, "Append", appendOf(new Uint8Array(2 * mebibyte)));
        expect(status).to.equal("0");
        session.destroy();
      });

    it("refuses compressed messages, which could expand", async () => {
      const session = await connected(node.port);
      const { status, headers } = await whole(session, "Append", appendOf(Buffer.from("x")), {
        "grpc-encoding": "gzip",
      });
      expect([status, headers["grpc-accept-encoding"]]).to.deep.equal([unimplemented, "identity"]);
      session.destroy();
    });
  });

  it("survives calls that are cancelled in the packet that starts them", async () => {
    const authority = new Authority();
    const secured = await Port.open(authority.material(authority.node("n1")));
    const calls: readonly [port: number, path: string, header: string[]][] = [
      [node.port, "/quorumlog.v1.Log/Status", []],
      [node.port, "/quorumlog.v1.Log/Status", ["grpc-encoding", "gzip"]],
      [node.port, "/quorumlog.v1.Log/NoSuchMethod", []],
    ];
    for (const [port, path, header] of calls) await takenBack(net.connect(port, "127.0.0.1"), path, header);
    const [host = "", port = ""] = secured.address.split(":");
    const stranger = tls.connect({
      port: Number(port),
      host,
      ca: authority.certificate,
      ALPNProtocols: ["h2"],
    });
    await takenBack(stranger, "/quorumlog.v1.Log/Status", []);
    await meanwhile();
    secured.close();
  });

  it("refuses a client without a certificate on its headers, and closes the connection", async () => {
    const authority = new Authority();
    const port = await Port.open(authority.material(authority.node("n1")));
    const session = await connected(Number(port.address.split(":")[1]), { ca: authority.certificate });
    const gone = new Promise<void>((resolve) => session.once("close", () => resolve()));
    const call = new RawCall(session, "Append");
    // The client finishes neither its message nor its call.
    await call.write(framed(new Uint8Array(1_000), 4 * mebibyte));
    await call.closed;
    expect([call.status, call.headers["quorumlog-code"]]).to.deep.equal([permissionDenied, "not-authorised"]);
    expect(call.headers["grpc-message"]).to.match(/a%20client%20certificate%20is%20required/);
    await gone;
    expect(port.told).to.have.length(1);
    port.close();
  });

  it("reports a missing role on the headers, and keeps serving the client's other calls", async () => {
    const authority = new Authority();
    const port = await Port.open(authority.material(authority.node("n1")));
    const { certificate: cert, key } = authority.client("read");
    const session = await connected(Number(port.address.split(":")[1]), {
      ca: authority.certificate,
      cert,
      key,
    });
    const call = new RawCall(session, "Append");
    await call.write(framed(new Uint8Array(1_000), 4 * mebibyte));
    await call.closed;
    expect(call.status).to.equal(permissionDenied);
    // The port of this test has no such method.
    expect((await whole(session, "Get", getOf(0))).status).to.equal(unimplemented);
    session.destroy();
    port.close();
  });

  it("stops fetching for stalled readers, and delivers everything once they resume @slow", async () => {
    const setup = await connected(node.port);
    expect((await whole(setup, "Append", appendOf(new Uint8Array(4 * mebibyte)))).status).to.equal("0");
    const index = node.status.lastIndex;
    setup.destroy();
    const session = await connected(node.port, { windowBytes: 0 });
    const calls = Array.from({ length: 60 }, () => new RawCall(session, "Get"));
    for (const { stream } of calls) stream.end(getOf(index));
    const tails = Array.from({ length: 20 }, () => new RawCall(session, "Tail"));
    for (const { stream } of tails) stream.end(tailOf(index, false));
    const answered = (): number => [...calls, ...tails].filter((call) => call.answered).length;
    await until("a first answer", () => answered() > 0);
    await meanwhile();
    // 4 MiB fill the connection; four more reads may have been in flight.
    expect(answered()).to.be.within(1, 5);
    session.setLocalWindowSize(64 * mebibyte);
    session.settings({ initialWindowSize: 8 * mebibyte });
    await Promise.all([...calls, ...tails].map(({ closed }) => closed));
    expect(new Set([...calls, ...tails].map(({ status }) => status))).to.deep.equal(new Set(["0"]));
    expect(calls.every(({ bytes }) => bytes > 4 * mebibyte)).to.equal(true);
    session.destroy();
  });

  it("leaves no tail waiting whose deadline passed before its request was complete", async () => {
    const session = await connected(node.port);
    for (let n = 0; n < 20; n++) {
      const call = new RawCall(session, "Tail", { "grpc-timeout": "1m" });
      await call.write(tailOf(node.status.lastIndex + 100, true));
      await until("the deadline", () => call.status === "4");
      call.stream.end();
      await call.closed;
    }
    await meanwhile();
    expect(node.status.waitingTails).to.equal(0);
    session.destroy();
  });

  it("refuses a batch with more entries than a frame allows before allocating them", async () => {
    const session = await connected(node.port);
    // Two bytes are an empty entry.
    const entries = Buffer.from([0x12, 0]);
    const batches = [1_025, 65_537].map((count) => framed(Buffer.alloc(2 * count, entries)));
    const faults: unknown[] = [];
    for (const batch of [...batches, framed(Buffer.from([0x12, 9]))]) {
      const { headers } = await whole(session, "AppendStream", batch);
      faults.push([headers["quorumlog-code"], headers["grpc-message"]]);
    }
    expect(faults).to.deep.equal([
      ["batch-too-large", "1025%20entries%20exceed%20the%20limit%20of%201024"],
      ["batch-too-large", "more%20than%2065536%20entries%20in%20one%20message"],
      ["malformed-frame", "the%20message%20does%20not%20match%20the%20.proto%20definition"],
    ]);
    session.destroy();
  });

  it("appends nothing after a failed batch", async () => {
    const session = await connected(node.port);
    const before = node.status.lastIndex;
    const unknown = framed(Buffer.from([0x0a, 1, 0x78, 0x12, 1, 0x79]));
    const batch = appendOf(Buffer.from("z"));
    const { status } = await whole(session, "AppendStream", Buffer.concat([batch, unknown, batch, batch]));
    expect(status).to.equal("5");
    await meanwhile();
    expect(node.status.lastIndex).to.equal(before + 1);
    // The leader refuses this one later than the service does.
    const empty = framed(Buffer.alloc(0));
    const later = await whole(session, "AppendStream", Buffer.concat([batch, empty, batch, batch]));
    expect(later.status).to.equal("3");
    await meanwhile();
    expect(node.status.lastIndex).to.equal(before + 2);
    session.destroy();
  });

  it("answers the standard gRPC health check", async () => {
    const client = new Client(`127.0.0.1:${node.port}`, credentials.createInsecure());
    const check = (service: string): Promise<number | undefined> =>
      new Promise((resolve, reject) => {
        const request = Buffer.from([0x0a, service.length, ...Buffer.from(service)]);
        const same = (bytes: Buffer): Buffer => bytes;
        client.makeUnaryRequest("/grpc.health.v1.Health/Check", same, same, request, (error, answer) => {
          if (error === null) resolve(answer?.[1]);
          else reject(error);
        });
      });
    const serving = 1;
    for (const service of ["", "quorumlog.v1.Log"]) expect(await check(service)).to.equal(serving);
    expect(await check("nobody").catch(({ code }) => code)).to.equal(status.NOT_FOUND);
    client.close();
  });

  it("deduplicates an append that is sent twice in a session, which its index does not name", async () => {
    const session = await connected(node.port);
    const opened = new RawCall(session, "OpenSession");
    const response: Buffer[] = [];
    opened.stream.on("data", (chunk) => response.push(chunk)).end(framed(new Uint8Array()));
    await opened.closed;
    expect(opened.status).to.equal("0");
    const id = node.status.lastIndex;
    const appendIn = (varint: Iterable<number>) =>
      framed(Buffer.from([0x12, 1, 0x7a, 0x18, ...varint, 0x20, 1]));
    const guess = appendIn([(id % 128) + 128, Math.floor(id / 128)]);
    expect((await whole(session, "Append", guess)).status).to.equal("9");
    // The session follows the message's prefix and the field's tag.
    const append = appendIn(Buffer.concat(response).subarray(6));
    for (let n = 0; n < 2; n++) expect((await whole(session, "Append", append)).status).to.equal("0");
    for (const field of [0x18, 0x20]) {
      const half = framed(Buffer.from([0x12, 1, 0x7a, field, 1]));
      expect((await whole(session, "Append", half)).status).to.equal("3");
    }
    expect(node.status.lastIndex).to.equal(id + 1);
    session.destroy();
  });

  it("does not echo a message-sized name in full in an error", async () => {
    const session = await connected(node.port);
    const name = Buffer.alloc(4 * mebibyte, "g");
    const length = Buffer.from([0x0a, 0x80, 0x80, 0x80, 0x02]);
    const { status, headers } = await whole(session, "Status", framed(Buffer.concat([length, name])));
    expect(status).to.equal("5");
    expect(headers["grpc-message"]).to.match(/^this%20node%20has%20no%20group%20%22g{64}%22$/);
    session.destroy();
  });

  it("releases a tail's slot when it is cancelled", async () => {
    const session = await connected(node.port);
    const call = new RawCall(session, "Tail");
    call.stream.end(tailOf(node.status.lastIndex + 100, true));
    await until("a tail that waits", () => node.status.waitingTails === 1);
    call.stream.close(8);
    await meanwhile();
    expect(node.status.waitingTails).to.equal(0);
    session.destroy();
  });

  it("enforces the connection limit, and gives the excess client the reason", async () => {
    const sessions = await Promise.all(Array.from({ length: 9 }, () => connected(node.port)));
    expect(await node.metric("quorumlog_client_connections")).to.equal("9");
    const surplus = await connected(node.port);
    const left = new Promise((resolve) => surplus.once("close", resolve));
    const { status, headers } = await whole(surplus, "Status", framed(new Uint8Array()));
    expect([status, headers["quorumlog-code"], headers["grpc-message"]]).to.deep.equal([
      "8",
      "pending-full",
      "this%20node%20has%20reached%20its%20client%20connection%20limit",
    ]);
    await left;
    expect(await node.metric('quorumlog_connections_refused_total{reason="too-many"}')).to.equal("1");
    sessions.pop()?.destroy();
    const open = async (): Promise<string | undefined> => node.metric("quorumlog_client_connections");
    while ((await open()) !== "8") await new Promise((resolve) => setTimeout(resolve, 2));
    sessions.push(await connected(node.port));
    expect(await open()).to.equal("9");
    for (const session of sessions) session.destroy();
  });
});
