import { expect } from "chai";
import * as fc from "fast-check";
import { concatBytes } from "#core/base/bytes";
import { kibibyte, second } from "#core/base/units";
import { BookieLink } from "#core/ledger/client/bookie-link";
import { splitBatch } from "#core/ledger/protocol/add-batch";
import { decodeRequestOrBatch, encodeResponse } from "#core/ledger/protocol/frames";
import { FakeClock } from "../metadata/support/fake-clock.ts";

const keys = [new Uint8Array(20), new Uint8Array(20).fill(1)];

/** A link whose bookie is played by the test. Each connection records the requests of each frame. */
function createLink() {
  const clock = new FakeClock(0);
  const connections = [];
  const connect = (_address, _protocol, events) => {
    const connection = {
      events,
      frames: [],
      isFull: false,
      respond: (response) => events.frame(encodeResponse({ status: "EOK", ...response })),
      /** @param batchAddsMax undefined for Apache's bookies and 0.4. */
      greet(batchAddsMax) {
        events.opened();
        const [[{ txnId }]] = this.frames.splice(0);
        this.respond({ type: "bookie-info", txnId, batchAddsMax });
      },
      send(first, rest = []) {
        if (this.isFull) return false;
        const request = decodeRequestOrBatch(concatBytes([first, ...rest]));
        return this.frames.push(request.type === "add-batch" ? splitBatch(request, 1_000) : [request]) > 0;
      },
      close: () => undefined,
    };
    connections.push(connection);
    return connection;
  };
  const link = new BookieLink(
    { clock, network: { connect } },
    {
      idleMax: second,
      resolve: (done) => done("b:1"),
      verify: ({ accept }) => accept(),
      unanswered: () => {},
    },
  );
  return { clock, link, connections };
}

function addOf(entryId, more = {}) {
  return { type: "add", ledgerId: 1n, entryId, masterKey: keys[0], body: new Uint8Array(40), ...more };
}

/** Sends each add again until it has a response, as a writer does. @returns the acknowledged ids. */
function sendAll(link, count) {
  const acknowledged = [];
  const send = (id) =>
    link.sendRequest(addOf(id), second, (response) => (response ? acknowledged.push(id) : send(id)));
  for (let id = 0; id < count; id++) send(id);
  return acknowledged;
}

const sizesOf = ({ frames }) => frames.map((frame) => frame.length);

describe("the adds on the link to a bookie", () => {
  it("are sent at once while few are in flight, and otherwise share the frames of their turn", () => {
    const { clock, link, connections } = createLink();
    link.sendRequest({ type: "bookie-info" }, second, () => {});
    connections[0].greet(10);
    sendAll(link, 32);
    expect(sizesOf(connections[0])).to.deep.equal(Array(8).fill(1));
    clock.settle();
    expect(sizesOf(connections[0]).slice(8)).to.deep.equal([10, 10, 5]);
  });

  it("share frames only as the bookie of the current connection allows, also when they are sent again", async () => {
    const bookie = fc.record({ batchAddsMax: fc.constantFrom(undefined, 0, 4, 256), isFull: fc.boolean() });
    await fc.assert(
      fc.property(fc.array(bookie, { minLength: 2, maxLength: 6 }), (bookies) => {
        const { clock, link, connections } = createLink();
        sendAll(link, 30);
        for (const [n, { batchAddsMax, isFull }] of bookies.entries()) {
          const connection = connections[n];
          connection.greet(batchAddsMax);
          connection.isFull = isFull;
          clock.settle();
          if (!isFull) {
            expect(connection.frames.flat()).to.have.lengthOf(30);
            expect(Math.max(...sizesOf(connection))).to.equal(Math.min(22, batchAddsMax || 1));
          }
          connection.events.closed("reset");
        }
      }),
    );
  });

  it("reach the bookie unchanged and in order, among other ledgers, recovery adds and other requests", async () => {
    const unusual = fc.constantFrom(
      { ledgerId: 2n },
      { masterKey: keys[1] },
      { writeFlags: 1 },
      { flag: "RECOVERY_ADD" },
      { priority: 100 },
      { type: "read", masterKey: undefined, body: undefined },
      { body: new Uint8Array(kibibyte).fill(7) },
    );
    const changes = fc.array(fc.oneof({ weight: 4, arbitrary: fc.constant({}) }, unusual), {
      size: "max",
      maxLength: 50,
    });
    const fieldsOf = ({ type, ledgerId, entryId, masterKey, body, writeFlags, flag, priority }) => [
      [type, ledgerId, entryId, writeFlags, flag, priority],
      [masterKey?.[0], body?.length, body?.[0]],
    ];
    await fc.assert(
      fc.property(changes, (all) => {
        const { clock, link, connections } = createLink();
        link.sendRequest({ type: "bookie-info" }, second, () => {});
        connections[0].greet(256);
        const requests = all.map((change, id) => addOf(id, change));
        for (const request of requests) link.sendRequest(request, second, () => {});
        clock.settle();
        expect(connections[0].frames.flat().slice(1).map(fieldsOf)).to.deep.equal(requests.map(fieldsOf));
      }),
    );
  });

  it("share at most 32 KiB of a frame", () => {
    const { clock, link, connections } = createLink();
    sendAll(link, 8);
    for (const id of [8, 9, 10, 11])
      link.sendRequest(addOf(id, { body: new Uint8Array(15 * kibibyte) }), second, () => {});
    connections[0].greet(256);
    clock.settle();
    expect(sizesOf(connections[0]).slice(8)).to.deep.equal([2, 2]);
  });

  it("are acknowledged only as far as a response counts, and not by a count that no batch can have", () => {
    const { clock, link, connections } = createLink();
    const acknowledged = sendAll(link, 20);
    const [connection] = connections;
    connection.greet(16);
    clock.settle();
    const { txnId, entryId } = connection.frames.at(-1)[1];
    connection.respond({ type: "add", txnId, ledgerId: 1n, entryId, count: 3 });
    expect(acknowledged).to.deep.equal([9, 10, 11]);
    connection.respond({ type: "add", txnId, ledgerId: 1n, entryId, count: 2 ** 40 });
    expect(acknowledged).to.deep.equal([9, 10, 11]);
    expect(connections, "it has reconnected").to.have.lengthOf(2);
  });

  it("are sent when the link closes before their turn ends", () => {
    const { link, connections } = createLink();
    for (let id = 0; id < 20; id++) link.sendRequest(addOf(id), second, () => {});
    connections[0].greet(256);
    link.close();
    expect(connections[0].frames.flat()).to.have.lengthOf(20);
  });
});

describe("the requests on the link to a bookie", () => {
  it("wait while its name is being resolved, and time out after that", () => {
    const { clock, link, connections } = createLink();
    let failures = 0;
    for (const request of [addOf(0), { type: "bookie-info" }])
      link.sendRequest(request, second, () => failures++);
    for (let report = 0; report < 10; report++) {
      clock.pass(second / 2);
      connections[0].events.progress();
    }
    expect(failures).to.equal(0);
    clock.pass(2 * second);
    expect(failures).to.equal(2);
  });

  it("wait while a large response is arriving, and time out after that", () => {
    const { clock, link, connections } = createLink();
    let failures = 0;
    link.sendRequest({ type: "bookie-info" }, second, () => failures++);
    connections[0].greet(1);
    for (let report = 0; report < 10; report++) {
      clock.pass(second / 2);
      connections[0].events.progress();
    }
    expect(failures).to.equal(0);
    clock.pass(2 * second);
    expect(failures).to.equal(1);
  });
});
