import * as net from "node:net";
import * as tls from "node:tls";
import { expect } from "chai";
import { Turns } from "#prod/platform/process/turn";
import { contextOf } from "#prod/platform/tls/tls-context";
import type { TlsMaterial } from "#prod/platform/tls/tls-files";
import { type Action, type Authorise, authoriseByRole, type Identity } from "#prod/platform/tls/tls-identity";
import { TcpNetwork } from "#prod/runtime/lifecycle/network";
import { Authority, future, past, selfSigned, tomorrow, yesterday } from "./support/authority.ts";
import {
  append,
  ask,
  helloOf,
  Port,
  ping,
  quiet,
  readOnly,
  refusalOf,
  transfer,
} from "./support/tls-port.ts";

const turns = new Turns();
const authority = new Authority();
const strangers = new Authority("strangers");
const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

describe("TLS on a node's port", () => {
  let port: Port;
  before(async () => {
    port = await Port.open(authority.material(authority.node("n1")));
  });
  after(() => port.close());
  const client = (role: string): TlsMaterial => authority.material(authority.client(role));

  it("admits peers, and lets clients do what their roles allow", async () => {
    for (const [role, frame] of [
      ["read", ping],
      ["append", append],
      ["append", ping],
      ["admin", readOnly],
      ["admin", append],
    ] as const)
      expect(refusalOf(await ask(port.address, "client", frame, client(role))), role).to.equal(undefined);
    for (const service of ["peer-control", "peer-bulk"] as const) {
      const hello = helloOf("n2");
      const { frame } = await ask(port.address, service, hello, authority.material(authority.node("n2")));
      expect(frame).to.deep.equal(hello);
    }
  });

  it("is dialled with Nagle's algorithm disabled", async () => {
    const reported = new Set<unknown>();
    const original = net.Socket.prototype.setNoDelay;
    net.Socket.prototype.setNoDelay = function (on) {
      if (on === true && this instanceof tls.TLSSocket) reported.add(this);
      return original.call(this, on);
    };
    try {
      await ask(port.address, "client", ping, client("read"));
    } finally {
      net.Socket.prototype.setNoDelay = original;
    }
    expect(reported.size).to.equal(1);
  });

  it("reports to an unauthorised client what it lacks", async () => {
    const bad = (holder: ReturnType<Authority["client"]>): TlsMaterial => authority.material(holder);
    const aged = (notBefore: Date, notAfter: Date) => authority.client("admin", { notBefore, notAfter });
    const cases: readonly [
      name: string,
      frame: Uint8Array,
      material: TlsMaterial | undefined,
      told: RegExp,
    ][] = [
      ["append with read", append, client("read"), /"alice" \(read\) does not have the role append/],
      [
        "read-only with append",
        readOnly,
        client("append"),
        /"alice" \(append\) does not have the role admin/,
      ],
      ["transfer with append", transfer, client("append"), /does not have the role admin/],
      ["no role", ping, client("guest"), /"alice" \(no role\) does not have the role read/],
      [
        "a node is no admin",
        readOnly,
        bad(authority.node("n2")),
        /"n2" \(node\) does not have the role admin/,
      ],
      ["no certificate", ping, authority.material(), /a client certificate is required.*none was presented/],
      ["expired", ping, bad(aged(past, yesterday)), /it has expired; renew it/],
      ["not yet valid", ping, bad(aged(tomorrow, future)), /it is not valid yet/],
      ["of another authority", ping, bad(strangers.client("admin")), /its CA is not in this node's tlsCa/],
      ["self-signed", ping, bad(selfSigned({ units: ["admin"] })), /it is self-signed, and is not in/],
      ["plain text", ping, undefined, /this node requires TLS, but the connection is plaintext: set tlsCa/],
    ];
    for (const [name, frame, material, reported] of cases)
      expect(refusalOf(await ask(port.address, "client", frame, material)), name).to.match(reported);
  });

  it("closes a refused connection once, after the response", async () => {
    const seen: string[] = [];
    const network = new TcpNetwork({
      turns,
      dial: { context: contextOf(client("read")), nodeAt: () => "n9" },
    });
    const connection = network.connect(port.address, "client", {
      opened: () => {
        seen.push("opened");
        connection.send(ping);
      },
      frame: () => seen.push("frame"),
      closed: (reason) => seen.push(reason),
      ...quiet,
    });
    const limit = performance.now() + 5_000;
    while (seen.length < 3 && performance.now() < limit) await sleep(2);
    await sleep(100);
    expect(seen).to.deep.equal(["opened", "frame", "closed"]);
  });

  it("a closing port flushes the frames it has accepted", async () => {
    const closing = await Port.open(
      authority.material(authority.node("n1")),
      true,
      authoriseByRole,
      (frame) => Array.from({ length: 6 }, () => new Uint8Array(200_000).fill(frame.length)),
    );
    const network = new TcpNetwork({
      turns,
      dial: { context: contextOf(client("read")), nodeAt: () => "n1" },
    });
    let bytes = 0;
    const end = await new Promise<string>((resolve) => {
      const connection = network.connect(closing.address, "client", {
        opened: () => void connection.send(ping),
        frame: (frame) => {
          bytes += frame.length;
          closing.close();
        },
        closed: resolve,
        ...quiet,
      });
    });
    expect([bytes, end]).to.deep.equal([1_200_000, "closed"]);
  });

  it("refuses peer connections from anything but a node", async () => {
    const hello = helloOf("n2");
    const cases: readonly [name: string, material: TlsMaterial | undefined, told: RegExp][] = [
      ["a client", client("admin"), /belongs to "alice" \(admin\); peers need OU=node/],
      ["no certificate", authority.material(), /a node must present its certificate/],
      ["plain text", undefined, /this node requires TLS/],
      [
        "another authority",
        { ...strangers.material(strangers.node("n2")), ca: authority.certificate },
        /its CA/,
      ],
    ];
    for (const [name, material, reported] of cases) {
      const { closed, distrust } = await ask(port.address, "peer-control", hello, material);
      expect(closed, name).to.equal("protocol");
      expect(distrust, name).to.match(reported);
      expect(port.told.at(-1), name).to.match(reported);
    }
  });

  it("a node cannot claim another node's id", async () => {
    const { closed } = await ask(
      port.address,
      "peer-bulk",
      helloOf("n2"),
      authority.material(authority.node("n0")),
    );
    expect(closed).to.equal("protocol");
    expect(port.told.at(-1)).to.equal("peer-bulk: it claims to be n2, but its certificate belongs to n0");
  });

  it("the dialling side verifies the server: name, role, host, CA and validity dates", async () => {
    const cases: readonly [name: string, own: TlsMaterial, told: RegExp][] = [
      [
        "another node",
        authority.material(authority.node("n2")),
        /certificate belongs to "n2" \(node\), not to node n1/,
      ],
      [
        "a client",
        authority.material(authority.client("admin", { name: "n1" })),
        /unsuitable certificate purpose|unsupported certificate purpose/,
      ],
      [
        "another host",
        authority.material(authority.node("n1", { hosts: ["10.0.0.1"] })),
        /certificate's altnames/,
      ],
      ["another authority", strangers.material(strangers.node("n1")), /not signed by a CA in tlsCa/],
      [
        "self-signed",
        authority.material(selfSigned({ name: "n1", usage: "node", hosts: ["127.0.0.1"] })),
        /not signed by a CA/,
      ],
      [
        "expired",
        authority.material(authority.node("n1", { notBefore: past, notAfter: yesterday })),
        /certificate has expired; renew it/,
      ],
      [
        "not yet valid",
        authority.material(authority.node("n1", { notBefore: tomorrow, notAfter: future })),
        /certificate is not yet valid/,
      ],
    ];
    for (const [name, own, reported] of cases) {
      const wrong = await Port.open(own);
      const answer = await ask(wrong.address, "client", ping, client("read"));
      expect(refusalOf(answer), name).to.match(reported);
      const peer = await ask(
        wrong.address,
        "peer-control",
        helloOf("n2"),
        authority.material(authority.node("n2")),
      );
      expect([peer.closed, peer.distrust], name).to.satisfy(
        ([closed, why]: string[]) => closed === "protocol" && reported.test(why ?? ""),
      );
      wrong.close();
    }
  });

  it("a port without TLS reports that to a TLS client", async () => {
    const plain = await Port.open(undefined);
    const reported = refusalOf(await ask(plain.address, "client", ping, client("read")));
    expect(reported).to.match(/does not use TLS: omit tlsCa/);
    expect(plain.told).to.include("tls: ");
    plain.close();
  });

  it("clients need no certificate when none is required, but peers do", async () => {
    const open = await Port.open(authority.material(authority.node("n1")), false);
    expect(refusalOf(await ask(open.address, "client", append, authority.material()))).to.equal(undefined);
    expect(refusalOf(await ask(open.address, "client", append, client("read")))).to.match(/role append/);
    const { closed } = await ask(open.address, "peer-bulk", helloOf("n2"), authority.material());
    expect(closed).to.equal("protocol");
    open.close();
  });

  it("calls its authorisation hook for clients only", async () => {
    const asked: [Identity | undefined, Action][] = [];
    const hook: Authorise = (identity, action) => {
      asked.push([identity, action]);
      return identity !== undefined && action !== "append";
    };
    const own = await Port.open(authority.material(authority.node("n1")), false, hook);
    expect(refusalOf(await ask(own.address, "client", readOnly, client("read")))).to.equal(undefined);
    expect(refusalOf(await ask(own.address, "client", append, client("admin")))).to.match(/role append/);
    expect(refusalOf(await ask(own.address, "client", ping, authority.material()))).to.match(
      /a client without a certificate does not have the role read/,
    );
    const alice = (role: "read" | "admin"): Identity => ({ name: "alice", roles: [role] });
    expect(asked).to.deep.equal([
      // Once to open the connection, then for the request on it.
      [alice("read"), "read"],
      [alice("read"), "admin"],
      [alice("admin"), "read"],
      [alice("admin"), "append"],
      [undefined, "read"],
    ]);
    own.close();
  });

  it("accepts only TLS 1.3, answers HTTP/1 with an explanation, and drops garbage", async () => {
    const [host = "", number] = port.address.split(":");
    const old = await new Promise<string>((resolve) => {
      const socket = tls.connect({
        host,
        port: Number(number),
        maxVersion: "TLSv1.2",
        rejectUnauthorized: false,
      });
      socket.on("error", (error) => resolve(error.message)).on("secureConnect", () => resolve("let in"));
    });
    expect(old).to.match(/protocol version/);
    const output = (text: string): Promise<string> =>
      new Promise((resolve) => {
        const socket = net.connect({ host, port: Number(number) }, () => socket.write(text));
        let answer = "";
        socket.on("data", (bytes) => {
          answer += bytes.toString("latin1");
        });
        socket.on("error", () => undefined).on("close", () => resolve(answer));
      });
    expect(await output("GET / HTTP/1.1\r\n\r\n")).to.match(/^HTTP\/1\.1 400/);
    expect(await output("what is this")).to.equal("");
    // A stalled partial handshake is dropped without affecting other connections.
    const half = net.connect({ host, port: Number(number) }, () =>
      half.write(Buffer.from([0x16, 0x03, 0x01])),
    );
    half.on("error", () => undefined);
    expect(refusalOf(await ask(port.address, "client", ping, client("read")))).to.equal(undefined);
    half.destroy();
  });
});

describe("a connection to a member whose address is unknown", () => {
  it("fails like one to an unknown host, as in the simulator", async () => {
    expect((await ask("", "peer-channel", helloOf("n2"), undefined)).closed).to.equal("no-host");
  });
});
