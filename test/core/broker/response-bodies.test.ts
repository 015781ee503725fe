import { expect } from "chai";
import * as fc from "fast-check";
import { joinPieces, sameBytes } from "#core/base/bytes";
import { executeAsClient } from "#core/broker/forward/host";
import { propertiesBytesMax } from "#core/broker/limits";
import { BrokerProperties } from "#core/broker/protocol/broker-properties";
import { responseCodes } from "#core/broker/protocol/codes";
import { omittedProperty } from "#core/broker/protocol/long-properties";
import {
  decodeMessage,
  decodeMessages,
  encodeMessage,
  joinMessages,
  messageBodyOf,
  propertiesOf,
} from "#core/broker/protocol/message";
import { decodeCommand, encodeCommand, noBody, remotingProtocol } from "#core/broker/protocol/remoting";
import { RemotingConnection } from "#core/broker/protocol/remoting-server";
import { allocationsOf } from "../../support/allocations.ts";

const host = { ip: "10.0.0.1", port: 1 };
const fixed = { topic: "orders", queue: 1, flag: 0, sysFlag: 0, bornAt: 1, storedAt: 2, reconsumed: 3 };
const stored = (properties: string, body: Uint8Array): Uint8Array =>
  encodeMessage({ ...fixed, bornHost: host, storeHost: host, properties, body });
const request = (opaque: number, body = noBody): Uint8Array =>
  encodeCommand({ code: 1, opaque, isResponse: false, isOneWay: false, fields: {}, body });

describe("the body of a pull's response", () => {
  const properties = new BrokerProperties({ cluster: "c", region: "r", isTraceOn: true });
  const added = { MSG_REGION: "r", TRACE_ON: "true", CLUSTER: "c" };

  it("has each message with its offsets, its redeliveries and the broker's properties", async () => {
    const message = fc.record({
      own: fc.constantFrom("", "a\u0001b", "a\u0001b\u0002"),
      body: fc.uint8Array({ maxLength: 50 }),
      queueOffset: fc.maxSafeNat(),
      commitLogOffset: fc.maxSafeNat(),
      reconsumed: fc.option(fc.nat(20), { nil: undefined }),
    });
    await fc.assert(
      fc.property(fc.array(message), (cases) => {
        const messages = cases.map(({ own, body }) => stored(own, body));
        const joined = joinMessages(
          cases.map((one, n) => properties.addTo({ ...one, message: messages[n] })),
        );
        const found = decodeMessages(joined);
        expect(found).to.have.length(cases.length);
        for (const [n, { own, body, reconsumed = fixed.reconsumed, ...offsets }] of cases.entries()) {
          expect(found[n]).to.deep.include({ ...fixed, ...offsets, reconsumed, body });
          expect(Object.fromEntries(propertiesOf(found[n].properties))).to.deep.equal({
            ...(own !== "" && { a: "b" }),
            ...added,
          });
          expect(messages[n]).to.deep.equal(stored(own, body));
          expect(messageBodyOf(messages[n])).to.deep.equal(decodeMessage(messages[n]).body);
        }
      }),
    );
  });

  it("adds no properties to a message at the limit, and shortens those above it", () => {
    const messages = [propertiesBytesMax - 2, propertiesBytesMax + 10, 1].map((length, n) => {
      const message = stored(`a\u0001${"x".repeat(length)}`, Uint8Array.of(n));
      return properties.addTo({ message, queueOffset: n, commitLogOffset: 9, reconsumed: 7 });
    });
    const found = decodeMessages(joinMessages(messages));
    expect(
      found.map((one) => [one.queueOffset, one.reconsumed, ...propertiesOf(one.properties).keys()]),
    ).to.deep.equal([
      [0, 7, "a"],
      [1, 7, omittedProperty],
      [2, 7, "a", ...Object.keys(added)],
    ]);
  });

  it("is allocated once", () => {
    const outgoing = { message: stored("", new Uint8Array(5_000)), queueOffset: 0, commitLogOffset: 0 };
    let body = noBody;
    const allocations = allocationsOf(() => {
      body = joinMessages(Array.from({ length: 50 }, () => properties.addTo(outgoing)));
    });
    expect(allocations).to.deep.equal([body.length]);
  });
});

describe("a remoting command with a large body", () => {
  const large = new Uint8Array(50_000).map((_, n) => n % 251);
  const accept = (connection, body = large) =>
    new RemotingConnection(connection, {
      rules: new Map([[1, { needs: "read", fields: () => undefined }]]),
      handle: (_, reply) => reply({ body }),
    });

  function client(body = large) {
    const state = { hasSpace: true, sent: [] };
    const send = (first, rest) => state.hasSpace && state.sent.push({ first, rest }) > 0;
    const nothing = () => undefined;
    const server = accept({ send, refusal: nothing, pause: nothing, resume: nothing }, body);
    const responses = () => state.sent.map(({ first, rest }) => decodeCommand(joinPieces(first, rest)));
    return { state, server, responses };
  }

  it("is sent without a copy, also after it waited for buffer space", () => {
    const { state, server, responses } = client();
    server.frame(request(1));
    state.hasSpace = false;
    server.frame(request(2));
    expect(state.sent).to.have.length(1);
    state.hasSpace = true;
    server.drained();
    expect(state.sent.map(({ rest }) => rest[0] === large)).to.deep.equal([true, true]);
    expect(responses().map(({ opaque, body }) => [opaque, sameBytes(body, large)])).to.deep.equal([
      [1, true],
      [2, true],
    ]);
  });

  it("is replaced by an error if header and body together exceed a frame", () => {
    const { server, responses } = client(new Uint8Array(remotingProtocol.frameBytesMax - 10));
    server.frame(request(1));
    const [{ code, body }] = responses();
    expect([code, body.length]).to.deep.equal([responseCodes.systemError, 0]);
  });

  it("is complete in the response to a forwarded request", () => {
    const bodies = [];
    executeAsClient({ accept }, { frame: request(1) }, (frame) => bodies.push(decodeCommand(frame).body));
    expect(bodies.map((body) => sameBytes(body, large))).to.deep.equal([true]);
  });

  it("is decoded without a copy, unless its body would retain a much larger buffer", () => {
    const frame = request(1, large);
    expect(decodeCommand(frame).body.buffer === frame.buffer).to.equal(true);
    const chunk = new Uint8Array(3 * frame.length);
    chunk.set(frame, 7);
    const { body } = decodeCommand(chunk.subarray(7, 7 + frame.length));
    expect([body.buffer === chunk.buffer, sameBytes(body, large)]).to.deep.equal([false, true]);
  });
});
