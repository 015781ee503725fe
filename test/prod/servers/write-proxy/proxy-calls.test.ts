import { Client, credentials, Server, ServerCredentials, status } from "@grpc/grpc-js";
import { expect } from "chai";
import * as fc from "fast-check";
import type { ProxyOutcome, ProxyWrite } from "#core/stream/proxy-protocol";
import { WriteProxy } from "#core/stream/write-proxy";
import { dialProxy } from "#prod/clients/streams/grpc-proxy-link";
import { decodeResults, encodeWrites, streamsService } from "#prod/clients/streams/proxy-messages";
import { Turns } from "#prod/platform/process/turn";
import { serverOptions } from "#prod/runtime/grpc/grpc-options";
import { serveWrites, streamsMethods, type WriteCall } from "#prod/servers/write-proxy/proxy-calls";
import { StreamRig, smallSegments } from "../../../core/stream/stream-rig.ts";
import { mutations, protoField, protoFields } from "../../../support/field-mutations.ts";
import { rawCall } from "../../../support/raw-grpc.ts";

const { path } = streamsService.Write;
const write = (id: number, stream: string): ProxyWrite => ({
  id,
  attempt: 0,
  stream,
  txid: undefined,
  payload: new Uint8Array(0),
});

describe("the gRPC service of a write proxy, on simulated bookies", function () {
  this.timeout(60_000);
  const reported: unknown[] = [];
  const turns = new Turns();
  let server: Server;
  let proxy: WriteProxy;
  let client: Client;
  let address = "";
  let simulation: NodeJS.Timeout;

  before(async () => {
    const rig = new StreamRig();
    const ports = rig.ports();
    for (const name of ["mutated", "healthy"]) rig.run(ports.store.create(name));
    const report = (error: unknown): void => void reported.push(error);
    proxy = new WriteProxy({
      ports,
      metadata: ports.metadata,
      namespace: "/ns",
      config: smallSegments,
      self: "a:1",
      report,
    });
    simulation = setInterval(() => rig.pass(20_000), 1);
    server = new Server(serverOptions);
    const serve = (call: WriteCall) => serveWrites(call, proxy, { turns, report, count: () => undefined });
    server.addService(
      streamsService,
      streamsMethods(() => undefined, serve),
    );
    const port = await new Promise((resolve, reject) => {
      server.bindAsync("127.0.0.1:0", ServerCredentials.createInsecure(), (error, bound) =>
        error ? reject(error) : resolve(bound),
      );
    });
    address = `127.0.0.1:${port}`;
    client = new Client(address, credentials.createInsecure());
  });
  afterEach(async () => {
    expect(reported.splice(0)).to.deep.equal([]);
    const { messages } = await rawCall(client, path, [encodeWrites([write(1, "healthy")])]);
    expect(messages.flatMap(decodeResults)[0]?.outcome).to.have.property("dlsn");
  });
  after(() => {
    clearInterval(simulation);
    client.close();
    server.forceShutdown();
  });

  it("answers each record with wrong fields, or ends its call @slow", async () => {
    const record = protoFields({ 1: 1n, 2: 0n, 3: "mutated", 4: "data", 5: 5n });
    const request = protoFields({ 1: Buffer.concat(record.map(({ valid }) => valid)) });
    const { arbitrary, examples } = mutations({ record, request });
    const property = fc.property(arbitrary, async ({ operation, bytes }) => {
      const { code, messages } = await rawCall(client, path, [
        operation === "record" ? protoField(1, bytes) : bytes,
      ]);
      // grpc-js returns INTERNAL for a message that cannot be decoded.
      expect(code).to.be.oneOf([status.OK, status.INTERNAL]);
      if (code !== status.OK || operation !== "record") return;
      const outcomes = messages.flatMap(decodeResults).map(({ outcome }) => outcome);
      expect(outcomes).to.have.length(1);
      for (const outcome of outcomes)
        if ("fault" in outcome)
          expect(outcome.fault.code).to.be.oneOf(["bad-arguments", "no-such-stream", "txid-too-low"]);
    });
    await fc.assert(property, { examples, numRuns: examples.length + 100 });
  });

  it("carries many empty records with long names, and their refusals, in messages that both ends accept @slow", async () => {
    const writes = Array.from({ length: 20_000 }, (_, id) => write(id, `/${"é".repeat(120)}`));
    const outcomes: ProxyOutcome[] = [];
    await new Promise<void>((resolve, reject) => {
      const link = dialProxy(
        address,
        {
          opened: () => {
            for (const one of writes) link.send(one);
          },
          answered: (_id, outcome) => {
            if (outcomes.push(outcome) < writes.length) return;
            link.close();
            resolve();
          },
          lost: (reason) => reject(new Error(reason)),
        },
        { turns, tls: undefined },
      );
    });
    expect(outcomes.at(-1)).to.have.nested.property("fault.code", "bad-arguments");
  });

  it("answers in order a message with more records than may be pending @slow", async () => {
    const writes = Array.from({ length: 60_000 }, (_, id) => write(id, ""));
    const { code, messages } = await rawCall(client, path, [
      encodeWrites(writes),
      encodeWrites([write(60_000, "")]),
    ]);
    const ids = messages.flatMap(decodeResults).map(({ id }) => id);
    expect([code, ids.length, ids.every((id, at) => id === at)]).to.deep.equal([status.OK, 60_001, true]);
  });

  it("ends only the call whose handler throws", async () => {
    proxy.write = () => {
      throw new TypeError("injected");
    };
    const { code } = await rawCall(client, path, [encodeWrites([write(1, "healthy")])]);
    Reflect.deleteProperty(proxy, "write");
    expect([code, reported.splice(0).length]).to.deep.equal([status.UNKNOWN, 1]);
  });
});
