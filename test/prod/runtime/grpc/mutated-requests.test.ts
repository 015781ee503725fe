import * as fs from "node:fs";
import * as net from "node:net";
import * as os from "node:os";
import * as path from "node:path";
import { Client, credentials, status } from "@grpc/grpc-js";
import { expect } from "chai";
import * as fc from "fast-check";
import { pino } from "pino";
import { ProtoReader } from "#core/ledger/protocol/protobuf-bytes";
import { LogClient } from "#prod/index";
import { loadConfig, Program, QuorumServer } from "#prod/server-exports";
import { mutations, oddTexts, protoField, protoFields } from "../../../support/field-mutations.ts";
import { freePorts } from "../../../support/free-ports.ts";
import { rawCall } from "../../../support/raw-grpc.ts";

/** Stores and returns whatever it is sent. */
class Echo extends Program<unknown, unknown> {
  readonly values = this.map<unknown>("values");

  check(input: unknown): unknown {
    return input;
  }

  execute(command: unknown): unknown {
    this.values.set("last", command);
    return command;
  }
}

describe("a log node that receives invalid requests", function () {
  this.timeout(60_000);
  const errorsLogged: string[] = [];
  let directory = "";
  let httpPort = 0;
  let server: QuorumServer<Echo>;
  let grpc: Client;
  let session: bigint;
  let log: LogClient;
  const call = (method: string, request: Uint8Array) =>
    rawCall(grpc, `/${method === "Check" ? "grpc.health.v1.Health" : "quorumlog.v1.Log"}/${method}`, [
      request,
    ]);

  before(async () => {
    directory = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-mutated-"));
    const [port, other] = await freePorts(2);
    httpPort = other as number;
    const peers = `n0-127.0.0.1:${port}`;
    const flags = {
      dLegerSelfId: "n0",
      dLegerPeers: peers,
      storePathRootDir: directory,
      httpPort: `${httpPort}`,
    };
    const logger = pino({ level: "error" }, { write: (line) => void errorsLogged.push(line) });
    server = new QuorumServer(loadConfig({ environment: {}, flags }), logger, {
      application: () => new Echo(),
    });
    await server.start();
    grpc = new Client(`127.0.0.1:${port}`, credentials.createInsecure());
    log = new LogClient({ peers });
    await log.readIndex();
    const [opened] = (await call("OpenSession", new Uint8Array(0))).messages;
    session = new ProtoReader(opened.subarray(1)).bigint(false);
  });
  afterEach(async () => {
    expect(errorsLogged.splice(0)).to.deep.equal([]);
    expect(await server.propose("afterwards")).to.equal("afterwards");
    expect((await call("Append", protoField(2, "1"))).code).to.equal(status.OK);
  });
  after(async () => {
    grpc.close();
    await log.close();
    await server.stop();
    fs.rmSync(directory, { recursive: true, force: true });
  });

  it("ends every gRPC call with wrong fields, without an internal error @slow", async () => {
    const [group = ""] = server.node.groups.keys();
    const { arbitrary, examples } = mutations({
      Append: protoFields({ 1: group, 2: "1", 3: session, 4: 1n }),
      AppendStream: protoFields({ 1: group, 2: "1" }),
      OpenSession: protoFields({ 1: group }),
      Get: protoFields({ 1: group, 2: 2n }),
      // `follow` is omitted, because with it a valid call never ends.
      Tail: protoFields({ 1: group, 2: 0n }),
      ReadIndex: protoFields({ 1: group }),
      Status: protoFields({ 1: group }),
      Session: protoFields({ 1: Uint8Array.of(0x51, 0x43, 1, 9, 0, 0, 0, 1) }),
      Check: protoFields({ 1: "" }),
    });
    const property = fc.property(arbitrary, async ({ operation, bytes }) => {
      const { code, fault } = await call(operation, bytes);
      expect(code, fault).to.not.be.oneOf([status.UNKNOWN, status.UNAVAILABLE]);
    });
    await fc.assert(property, { examples, numRuns: examples.length + 100 });
  });

  it("answers or closes every odd HTTP request", async () => {
    const lines = oddTexts.flatMap((text) => [
      `GET ${text} HTTP/1.1`,
      `GET /metrics?${text} HTTP/1.1`,
      `${text} / HTTP/1.1`,
    ]);
    for (const line of [...lines, "CONNECT / HTTP/1.1", "GET / HTTP/1.1\r\nContent-Length: -1"]) {
      const socket = net.connect(httpPort, "127.0.0.1").on("error", () => undefined);
      let response = "";
      socket.on("data", (part) => (response += part)).end(`${line}\r\nHost: a\r\nConnection: close\r\n\r\n`);
      await new Promise((resolve) => socket.once("close", resolve));
      expect(response).to.not.match(/^HTTP\/1.1 500/);
    }
    expect((await fetch(`http://127.0.0.1:${httpPort}/readyz`)).status).to.equal(200);
  });

  it("keeps commands out of the log that an outcome or a snapshot cannot hold", async () => {
    const nested = (depth: number): string => "[".repeat(depth) + "]".repeat(depth);
    for (const command of [nested(100_000), '{"a":-1e999}', `[${"9".repeat(400)}]`]) {
      expect(await log.append(command).catch((error) => error)).to.include({
        code: "malformed-frame",
        retry: "never",
      });
      expect((await call("Append", protoField(2, command))).code).to.equal(status.INVALID_ARGUMENT);
    }
    await log.append(`[1e308, 1e-999, true, "\\" 1e999 ${"[".repeat(2_000)}", ${nested(999)}]`);
    expect(await log.trim(1_000_000)).to.be.above(0);
  });

  it("fails only the gRPC call whose handler throws, and logs the exception", async () => {
    const [group] = server.node.groups.values();
    const throwing = (): never => {
      throw new TypeError("injected");
    };
    Object.assign(group ?? {}, { append: throwing });
    const results = [
      await call("Append", protoField(2, "1")),
      await call("AppendStream", protoField(2, "1")),
    ];
    Reflect.deleteProperty(group ?? {}, "append");
    for (const result of results)
      expect(result).to.include({ code: status.UNKNOWN, fault: "outcome-unknown" });
    expect(errorsLogged.splice(0)[0]).to.contain("injected");
  });
});
