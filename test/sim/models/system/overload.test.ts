import { expect } from "chai";
import * as fc from "fast-check";
import { concatBytes } from "#core/base/bytes";
import { mebibyte, second } from "#core/base/units";
import { logOverload } from "#scenarios/log-overload";
import { inject } from "#sim/engine/hook";
import { Copies } from "#sim/models/system/overload/checkers/copies";
import { Responses } from "#sim/models/system/overload/checkers/responses";
import { storedWritesFlaw } from "#sim/models/system/overload/checkers/stored-writes";
import { markedBody, marksIn } from "#sim/models/system/overload/marks";
import { underLoad } from "#sim/models/system/overload/overload-service";
import { LaggingAdds } from "#sim/models/system/overload/services/lagging-adds";
import { loadedLog } from "#sim/models/system/overload/services/log";
import { runSeed } from "#sim/run-seed";

describe("the marks of an overload run", () => {
  it("are found in any sequence of bodies", async () => {
    const mark = fc.record({ client: fc.nat(999), sequence: fc.nat(999_999) });
    await fc.assert(
      fc.property(
        fc.array(fc.tuple(mark, fc.integer({ min: 14, max: 70_000 })), { maxLength: 5 }),
        (writes) => {
          const bodies = writes.map(([mark, bytes]) => markedBody(mark, bytes));
          expect(marksIn(concatBytes(bodies))).to.eql(writes.map(([mark]) => ({ ...mark })));
        },
      ),
      { numRuns: 20 },
    );
  });
});

describe("the checker of stored writes", () => {
  const writes = ["acknowledged", "refused", "unknown", "acknowledged"].map((kind, sequence) => ({
    client: 1,
    sequence,
    outcome: { kind, code: "timeout" },
  }));
  const flaw = (...stored: number[]) =>
    storedWritesFlaw(
      [{ id: 1, writes }],
      stored.map((sequence) => ({ client: 1, sequence })),
    );

  it("allows a write with an unknown outcome anywhere, or nowhere", () => {
    for (const stored of [
      [0, 3],
      [0, 2, 3],
      [0, 3, 2],
    ])
      expect(flaw(...stored)).to.equal(undefined);
  });

  it("finds a write that is lost, repeated, refused, invented or reordered", () => {
    for (const [stored, checker, text] of [
      [[0], "stored-as-reported", "write 3 of client c1 was acknowledged, but is not stored"],
      [[0, 2, 2, 3], "stored-as-reported", "stored twice"],
      [[0, 1, 3], "stored-as-reported", "was refused"],
      [[0, 3, 4], "stored-as-reported", "never made"],
      [[3, 0], "write-order", "write 0 of client c1 is stored after its write 3"],
    ] as const) {
      expect(flaw(...stored)?.checker).to.equal(checker);
      expect(flaw(...stored)?.message).to.contain(text);
    }
  });
});

describe("the count of copies", () => {
  it("is per receiver and protocol", () => {
    const copies = new Copies(() => mebibyte);
    const send = (id: string, service: string, sequence: number) =>
      copies.onSent({ link: { to: { id } }, service }, markedBody({ client: 1, sequence }, 20));
    send("a", "client", 0);
    send("a", "peer-bulk", 0);
    send("b", "client", 0);
    send("b", "client", 1);
    expect(copies.worst.copies).to.equal(1);
    send("b", "client", 0);
    expect(copies.worst).to.eql({ receiver: "b over client", copies: 1.5 });
  });
});

describe("the lagging adds of an overload run", () => {
  it("are those of the entries that an ack quorum has stored", () => {
    const responders = [];
    const bookies = { sendRequest: (_bookie, _request, _timeout, onResponse) => responders.push(onResponse) };
    const laggingAdds = new LaggingAdds(2);
    laggingAdds.watch(bookies);
    for (const bookie of ["a", "b", "c"])
      bookies.sendRequest(
        bookie,
        { type: "add", ledgerId: 1n, entryId: 0, body: [1, 2] },
        second,
        () => undefined,
      );
    responders[0]({ status: "EOK" });
    expect(laggingAdds.catchUp()(), "an entry that is still being written excuses nothing").to.equal(true);
    responders[1]({ status: "EOK" });
    const hasCaughtUp = laggingAdds.catchUp();
    expect([hasCaughtUp(), laggingAdds.bytes]).to.eql([false, 2]);
    responders[2]({ status: "EOK" });
    expect(hasCaughtUp()).to.equal(true);
  });
});

describe("the count of responses", () => {
  it("reports an open connection until it has answered every request, or closed", () => {
    let accept: (connection: object) => { frame(): void };
    const listen = (_, onConnection) => {
      accept = onConnection;
    };
    const ports = { wire: { listen }, network: { listen }, process: { id: "n0", life: 1 } };
    const responses = new Responses();
    responses.watch(ports);
    ports.wire.listen({ protocol: { name: "remoting" } }, () => ({ frame() {}, closed() {} }));
    const connection = { send: (frame) => frame.length > 0, close() {} };
    const events = accept(connection);
    events.frame();
    events.frame();
    const owing = responses.owing();
    connection.send(Uint8Array.of(1));
    // The send buffer rejects this one.
    connection.send(Uint8Array.of());
    expect(owing()).to.equal("an open remoting connection of n0 has 1 requests without a response");
    connection.send(Uint8Array.of(1));
    expect(owing()).to.equal(undefined);
    events.frame();
    expect(responses.owing()()).to.contain("1 requests");
    connection.close();
    expect(responses.owing()()).to.equal(undefined);
  });
});

describe("an overload run @slow", function () {
  this.timeout(120_000);

  /** @param leak is called for each large frame that a node receives from a client. */
  function violationWith(leak) {
    const leaking = (world, options) => {
      const service = loadedLog(world, options);
      const { log } = service.roles;
      const createNode = (spec, ports) => {
        inject(ports.network, "listen", "leak", (listen, address, accept, done) =>
          listen(
            address,
            (connection, kind) => {
              const events = accept(connection, kind);
              if (kind === "client")
                inject(events, "frame", "leak", (proceed, frame) => {
                  if (frame.length > 1_000) leak(ports);
                  proceed(frame);
                });
              return events;
            },
            done,
          ),
        );
        return log.createNode(spec, ports);
      };
      return { ...service, roles: { log: { ...log, createNode } } };
    };
    const createService = underLoad(leaking, [["reader", "link", 1]]);
    return runSeed({ ...logOverload, createService }, 1).violation;
  }

  it("finds leaked timers and files", () => {
    const timers = violationWith(({ clock }) =>
      clock.at(clock.monotonic() + 3_600 * second, () => undefined),
    );
    expect(timers).to.include({ checker: "returns-to-idle" });
    expect(timers.message).to.contain("timers");
    let count = 0;
    const files = violationWith(({ disk }) => disk.open(`leak-${count++}`, "new", () => undefined));
    expect(files.message).to.contain("open files");
  });
});
