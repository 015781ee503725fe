import { expect } from "chai";
import * as fc from "fast-check";
import { AssertionError } from "#core/base/assert";
import { nodeId } from "#core/base/brand";
import { ByteWriter } from "#core/base/bytes";
import type { ClientRequest, ClientResponse } from "#core/commitlog/protocol";
import { encodeRequest } from "#core/commitlog/request-codec";
import { decodeResponse } from "#core/commitlog/response-codec";
import { ClientConnection } from "#core/node/client-service";
import type { NodePorts } from "#core/node/ports";
import { ReadBudget } from "#core/node/read-throttle";
import { simulatedLimits } from "#sim/models/log/core-node";
import { fieldsOf, mutations } from "../../support/field-mutations.ts";
import { group, TrimmedGroup } from "./trimmed-group.ts";

const n0 = nodeId("n0");
const requestId = 1;
const body = Uint8Array.of(1);
const requests: { readonly [type in ClientRequest["type"]]: ClientRequest & { readonly type: type } } = {
  "client-hello": {
    type: "client-hello",
    requestId,
    versionLow: 1,
    versionHigh: 9,
    group,
    cluster: "",
    name: "test",
    token: "",
  },
  "open-session": { type: "open-session", requestId },
  append: { type: "append", requestId, session: 0, firstSequence: 0, bodies: [body, body] },
  get: { type: "get", requestId, index: 3, linearizable: true },
  tail: {
    type: "tail",
    requestId,
    from: 0,
    entriesMax: 10,
    bytesMax: 1_000,
    waitMicros: 1_000,
    linearizable: true,
  },
  "read-index": { type: "read-index", requestId },
  status: { type: "status", requestId },
  transfer: { type: "transfer", requestId, to: n0 },
  ping: { type: "ping", requestId },
  "set-read-only": { type: "set-read-only", requestId, readOnly: false },
  trim: { type: "trim", requestId, before: 2 },
  members: { type: "members", requestId },
  "change-members": {
    type: "change-members",
    requestId,
    change: { kind: "add", node: nodeId("n9"), address: "10.0.0.99:1" },
  },
};

/** A client's connection to the only node of a simulated group. */
class Line {
  readonly responses: ClientResponse[] = [];
  isClosed = false;
  readonly served: ClientConnection;

  /** @param contained without it, an exception that had to be contained fails the test. */
  constructor(log: TrimmedGroup, contained?: NodePorts["contained"]) {
    const clock = {
      monotonic: () => 0,
      at: () => ({ cancel: () => undefined }),
      soon: (run: () => void) => log.world.scheduler.call(log.world.scheduler.now, run),
    };
    const ports = { clock, trace: { emit: () => undefined }, contained } as unknown as NodePorts;
    const connection = {
      send: (frame: Uint8Array) => this.responses.push(decodeResponse(frame)) > 0,
      queuedBytes: () => 0,
      close: () => {
        this.isClosed = true;
      },
    };
    const config = { self: n0, limits: simulatedLimits } as ConstructorParameters<typeof ClientConnection>[1];
    const groups = new Map([[group, log.groupOf(n0)]]);
    this.served = new ClientConnection(
      connection,
      config,
      ports,
      groups,
      new ReadBudget(ports.clock),
      () => undefined,
    );
  }

  send(request: ClientRequest): this {
    const w = new ByteWriter();
    encodeRequest(w, request);
    this.served.frame(w.finish());
    return this;
  }

  greet(): this {
    this.send(requests["client-hello"]).responses.length = 0;
    return this;
  }
}

describe("requests of the log's frame protocol", () => {
  it("with wrong fields each get a response or a closed connection, and the node serves and restarts @slow", async () => {
    const log = new TrimmedGroup(1, 1, () => undefined);
    log.append(3);
    const { arbitrary, examples } = mutations(
      Object.fromEntries(
        Object.values(requests).map((one) => [one.type, fieldsOf((w) => encodeRequest(w, one))]),
      ),
    );
    const property = fc.property(arbitrary, ({ operation, bytes }) => {
      const line = operation === "client-hello" ? new Line(log) : new Line(log).greet();
      line.served.frame(bytes);
      for (let n = 0; n < 1_000 && line.responses.length === 0 && !line.isClosed; n++) log.run(0.1);
      expect(line.isClosed || line.responses.length === 1).to.equal(true);
      const next = new Line(log).greet().send(requests["set-read-only"]).send(requests.append);
      log.run(0.2);
      expect(next.responses.map(({ type }) => type)).to.deep.equal(["read-only-set", "appended"]);
    });
    await fc.assert(property, { examples, numRuns: examples.length + 200 });
    const { state } = log.registersOf(n0);
    log.cluster.crash(n0, "kill");
    log.cluster.start(n0);
    log.run(5);
    expect(log.registersOf(n0).state).to.deep.equal(state);
    const line = new Line(log).greet().send(requests.members);
    const [report] = line.responses;
    if (report?.type !== "members-report") throw new Error(`expected the members, got ${report?.type}`);
    for (const { address } of report.members) expect(address).to.match(/^[\d.]+:\d+$/);
  }).timeout(60_000);

  it("fail alone when their handler throws, unless an invariant is broken", () => {
    const log = new TrimmedGroup(1, 1, () => undefined);
    const contained: unknown[] = [];
    const line = new Line(log, (error) => contained.push(error)).greet();
    let thrown: Error = new TypeError("injected");
    const throwing = (): never => {
      throw thrown;
    };
    // The first throws immediately, the second when the append is committed.
    Object.assign(log.groupOf(n0), { status: throwing, termAt: throwing });
    line.send(requests.status).send(requests.append);
    log.run(1);
    line.send(requests.ping);
    const seen = line.responses.map((response) =>
      response.type === "fault" ? response.code : response.type,
    );
    expect(seen).to.deep.equal(["outcome-unknown", "outcome-unknown", "pong"]);
    expect(contained).to.have.length(2);
    thrown = new AssertionError("injected");
    expect(() => line.send(requests.status)).to.throw(AssertionError);
  });
});
