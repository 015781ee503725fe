import { expect } from "chai";
import * as fc from "fast-check";
import { decodeAvailability } from "#core/ledger/protocol/availability";
import { encodeLac } from "#core/ledger/protocol/entry";
import { BookieRig, digest, entryOf, key } from "./bookie-rig.ts";

const other = new Uint8Array(20).fill(2);
const none = new Uint8Array(0);

describe("a bookie", () => {
  it("returns the entries of any ledger, from memory and from entry logs, and reports missing ones", () => {
    const rig = new BookieRig();
    for (let entryId = 0; entryId < 200; entryId++)
      for (const ledgerId of [5n, 2n ** 62n]) expect(rig.add(ledgerId, entryId)).to.equal("EOK");
    rig.pass(1_000_000);
    expect(rig.store.memoryBytes, "most are in entry logs").to.be.below(5_000);
    for (const entryId of [0, 17, 199]) expect(rig.read(5n, entryId)).to.equal(`5/${entryId}`);
    expect(rig.read(2n ** 62n, 100)).to.equal(`${2n ** 62n}/100`);
    expect(rig.read(5n, 200)).to.equal("ENOENTRY");
    expect(rig.read(6n, 0)).to.equal("ENOLEDGER");
    expect(rig.read(5n, -1), "the last one").to.equal("5/199");
  });

  it("still returns the entries that it failed to flush", () => {
    const rig = new BookieRig();
    rig.onFailure = () => undefined;
    rig.add(5n, 0);
    rig.disk.onNewFile = () => {
      rig.disk.failNext = "write";
    };
    rig.store.checkpoint();
    rig.settle(() => rig.store.hasFailed);
    expect(rig.read(5n, 0)).to.equal("5/0");
  });

  it("responds with an error to every request that waits for a journal that fails", () => {
    const rig = new BookieRig();
    rig.onFailure = () => undefined;
    rig.add(5n, 0);
    rig.disk.failNext = "write";
    const ofLedger = { ledgerId: 5n, masterKey: key };
    const requests = [
      { type: "add", ...ofLedger, entryId: 1, body: entryOf(5n, 1, 0) },
      { type: "write-lac", ...ofLedger, lac: 0, body: encodeLac(digest, 5n, 0) },
      { type: "read", ledgerId: 5n, entryId: 1 },
      { type: "read-lac", ledgerId: 5n },
      { type: "list-entries", ledgerId: 5n },
      { type: "force", ledgerId: 5n },
      { type: "read", ...ofLedger, entryId: -1, flag: "FENCE_LEDGER" },
    ];
    for (const when of ["before the failure", "after it"]) {
      const sent = requests.slice(rig.store.hasFailed ? 2 : 0).map((request) => rig.send(request));
      rig.pass(1_000_000);
      expect([...new Set(sent.map(({ response }) => response?.status))], when).to.deep.equal(["EIO"]);
    }
    expect(rig.read(5n, 0)).to.equal("5/0");
  });

  it("closes although its journal fails while a checkpoint waits for it", () => {
    const rig = new BookieRig();
    rig.onFailure = () => undefined;
    rig.add(5n, 0);
    rig.disk.failNext = "write";
    rig.send({ type: "add", ledgerId: 5n, entryId: 1, masterKey: key, body: entryOf(5n, 1, 0) });
    rig.store.checkpoint();
    let isClosed = false;
    rig.store.close(() => {
      isClosed = true;
    });
    rig.pass(1_000_000);
    expect({ hasFailed: rig.store.hasFailed, isClosed }).to.deep.equal({ hasFailed: true, isClosed: true });
  });

  it("lists a ledger's entries, in memory and in entry logs", () => {
    const rig = new BookieRig();
    const ids = Array.from({ length: 300 }, (_, at) => at).filter((id) => id % 3 !== 1);
    for (const id of ids) rig.add(5n, id);
    rig.pass(1_000_000);
    rig.add(5n, 1_000);
    const answer = rig.ask({ type: "list-entries", ledgerId: 5n });
    const has = decodeAvailability((answer as { availability: Uint8Array }).availability);
    const listed = Array.from({ length: 1_100 }, (_, at) => at).filter(has);
    expect(listed).to.deep.equal([...ids, 1_000]);
    expect(rig.ask({ type: "list-entries", ledgerId: 6n }).status).to.equal("ENOLEDGER");
  });

  it("rejects protocol violations with a status code", () => {
    const rig = new BookieRig();
    expect(rig.add(1n, 0)).to.equal("EOK");
    expect(rig.add(1n, 1, 0, { masterKey: other })).to.equal("EUA");
    expect(rig.add(1n, 1, 0, { body: entryOf(1n, 2, 0) }), "another entry's body").to.equal("EBADREQ");
    expect(rig.add(1n, 1, 0, { body: none })).to.equal("EBADREQ");
    expect(rig.add(1n, 1, 0, { version: 2 })).to.equal("EBADVERSION");
    const fence = { type: "read", ledgerId: 1n, entryId: -1, flag: "FENCE_LEDGER" } as const;
    expect(rig.ask({ ...fence }).status, "a fence without a key").to.equal("EUA");
    expect(rig.ask({ ...fence, masterKey: other }).status).to.equal("EUA");
    expect(rig.add(1n, 1)).to.equal("EOK");
    rig.bookie.readOnly = true;
    expect(rig.add(1n, 2)).to.equal("EREADONLY");
    expect(rig.add(1n, 2, 1, { flag: "RECOVERY_ADD" })).to.equal("EOK");
  });

  it("keeps a fence across any crash, even for ledgers that it never saw, and accepts recovery writes", () => {
    for (const how of ["kill", "power"] as const) {
      const rig = new BookieRig();
      rig.add(1n, 0);
      const answer = rig.fence(1n);
      expect(answer).to.include({ status: "EOK", entryId: -1 });
      expect(rig.fence(2n).status, "nothing is there, but the fence is").to.equal("ENOENTRY");
      expect([rig.add(1n, 1), rig.add(2n, 0)]).to.deep.equal(["EFENCED", "EFENCED"]);
      rig.restart(how);
      expect([rig.add(1n, 1), rig.add(2n, 0)], how).to.deep.equal(["EFENCED", "EFENCED"]);
      expect(rig.add(1n, 1, 0, { flag: "RECOVERY_ADD" })).to.equal("EOK");
      expect(rig.read(1n, 1)).to.equal("1/1");
    }
  });

  it("responds to a fence only once it is durable, whatever the status", () => {
    const rig = new BookieRig();
    rig.pass(1_000_000);
    const sent = rig.send({ type: "read", ledgerId: 9n, entryId: -1, masterKey: key, flag: "FENCE_LEDGER" });
    const again = rig.send({ type: "read", ledgerId: 9n, entryId: -1, masterKey: key, flag: "FENCE_LEDGER" });
    expect([sent.response, again.response]).to.deep.equal([undefined, undefined]);
    rig.settle(() => sent.response !== undefined);
    expect(rig.store.journal.durable).to.equal(rig.store.journal.lastIndex);
    expect(sent.response?.status).to.equal("ENOENTRY");
  });

  it("lets readers long-poll the last add confirmed, and piggybacks the next entry", () => {
    const rig = new BookieRig();
    for (const entryId of [0, 1, 2]) rig.add(3n, entryId);
    const poll = (previousLac: number, timeoutMs: number): ReturnType<BookieRig["send"]> =>
      rig.send({ type: "read", ledgerId: 3n, entryId: -1, previousLac, timeoutMs, flag: "ENTRY_PIGGYBACK" });
    const known = poll(0, 600);
    rig.settle(() => known.response !== undefined);
    expect(known.response).to.include({ status: "EOK", entryId: 1, maxLac: 1 });
    const waits = poll(1, 5_000);
    rig.pass(100_000);
    expect(waits.response).to.equal(undefined);
    rig.add(3n, 3);
    rig.settle(() => waits.response !== undefined);
    expect(waits.response).to.include({ entryId: 2, maxLac: 2 });
    const expires = poll(2, 600);
    rig.pass(700_000);
    expect(expires.response).to.include({ status: "EOK", entryId: -1, maxLac: 2 });
    expect(expires.response).to.not.have.property("body");
    const fenced = poll(2, 5_000);
    rig.fence(3n);
    expect(fenced.response, "nobody writes any more").to.include({ status: "EOK", entryId: -1 });
    expect(rig.bookie.waitingReaders).to.equal(0);
  });

  it("persists the explicit LAC of an idle writer", () => {
    const rig = new BookieRig();
    expect(rig.ask({ type: "read-lac", ledgerId: 4n }).status).to.equal("ENOENTRY");
    rig.add(4n, 0);
    const body = encodeLac(digest, 4n, 0);
    expect(rig.ask({ type: "write-lac", ledgerId: 4n, lac: 0, masterKey: key, body }).status).to.equal("EOK");
    rig.restart("power");
    const answer = rig.ask({ type: "read-lac", ledgerId: 4n });
    expect(answer).to.deep.include({ status: "EOK", lacBody: body });
    expect(rig.ask({ type: "read", ledgerId: 4n, entryId: 0 })).to.include({ maxLac: 0 });
  });

  it("forgets a ledger whose metadata is deleted, and frees its disk space", () => {
    const rig = new BookieRig();
    for (let entryId = 0; entryId < 100; entryId++) rig.add(1n, entryId);
    rig.store.checkpoint();
    rig.pass(1_000_000);
    const files = (): number =>
      rig.disk.tree.list("ledgers").filter((name) => name.startsWith("entries-")).length;
    expect(files()).to.be.above(0);
    rig.bookie.forget(1n);
    expect(rig.read(1n, 3)).to.equal("ENOLEDGER");
    rig.add(2n, 0);
    rig.store.checkpoint();
    rig.pass(1_000_000);
    rig.restart("power");
    expect([rig.read(1n, 3), rig.read(2n, 0), files()]).to.deep.equal(["ENOLEDGER", "2/0", 1]);
  });

  it("writes no entry log for a small amount of data, however often the timer fires", () => {
    const rig = new BookieRig(1, 16 * 1_024);
    const files = (): number =>
      rig.disk.tree.list("ledgers").filter((name) => name.startsWith("entries-")).length;
    const look = (): void => {
      rig.store.checkpointIfDue();
      rig.pass(1_000_000);
    };
    const add = (from: number, to: number): void => {
      for (let entryId = from; entryId < to; entryId++) {
        expect(rig.add(1n, entryId)).to.equal("EOK");
        look();
      }
    };
    add(0, 10);
    rig.restart("kill");
    add(10, 20);
    expect(files()).to.equal(0);
    add(20, 100);
    expect(files()).to.be.within(1, 4);
    expect(rig.store.memoryBytes, "the journal can let most of it go").to.be.below(4 * 1_024);
    rig.restart("power");
    for (const entryId of [0, 15, 99]) expect(rig.read(1n, entryId)).to.equal(`1/${entryId}`);
  });

  it("compacts the live entries in files of deleted ledgers, and frees their disk space", () => {
    const rig = new BookieRig(1, 64 * 1_024);
    const files = (): number =>
      rig.disk.tree.list("ledgers").filter((name) => name.startsWith("entries-")).length;
    // A surviving ledger has a little data in each file.
    for (let round = 0; round < 10; round++) {
      rig.add(1n, round);
      const text = "x".repeat(1_000);
      for (let entryId = 0; entryId < 10; entryId++)
        rig.add(BigInt(10 + round), entryId, -1, { body: entryOf(BigInt(10 + round), entryId, -1, text) });
      rig.store.checkpoint();
      rig.pass(1_000_000);
    }
    expect(files()).to.equal(10);
    for (let round = 0; round < 10; round++) rig.bookie.forget(BigInt(10 + round));
    expect(rig.store.logBytes.liveBytes).to.be.below(2_000);
    rig.store.checkpointIfDue();
    rig.pass(1_000_000);
    expect(files()).to.equal(1);
    expect(rig.store.logBytes.bytes).to.be.below(2_000);
    for (const how of ["kill", "power"] as const) {
      for (let round = 0; round < 10; round++) expect(rig.read(1n, round)).to.equal(`1/${round}`);
      rig.restart(how);
    }
  });

  it("compacts entry logs that are partly corrupt, and still fails the reads of that part", () => {
    const rig = new BookieRig(1, 64 * 1_024);
    const logs = (): readonly string[] =>
      rig.disk.tree.list("ledgers").filter((name) => name.startsWith("entries-"));
    for (let round = 0; round < 10; round++) {
      rig.add(1n, round);
      rig.add(2n, round, -1, { body: entryOf(2n, round, -1, "x".repeat(9_000)) });
      rig.store.checkpoint();
      rig.pass(1_000_000);
    }
    rig.bookie.forget(2n);
    const [first = ""] = logs();
    rig.disk.tree.find(`ledgers/${first}`)?.flip(20 * 8);
    rig.store.checkpointIfDue();
    rig.pass(1_000_000);
    expect(logs()).to.have.length(1).and.not.include(first);
    expect(rig.read(1n, 0)).to.equal("EIO");
    for (let round = 1; round < 10; round++) expect(rig.read(1n, round)).to.equal(`1/${round}`);
  });

  it("has everything that it acknowledged after any crash, in any order of adds, fences, checkpoints and deletions", async () => {
    const of = (what: string, weight: number, entryMax: number) => ({
      weight,
      arbitrary: fc.record({ do: fc.constant(what), ledger: fc.nat(3), entry: fc.nat(entryMax) }),
    });
    const step = fc.oneof(
      of("add", 8, 30),
      of("fence", 1, 0),
      of("delete", 1, 0),
      of("checkpoint", 1, 0),
      of("look", 1, 0),
      of("crash", 1, 20),
    );
    await fc.assert(
      fc.property(fc.integer({ min: 1, max: 1_000 }), fc.array(step, { maxLength: 60 }), (seed, steps) => {
        const rig = new BookieRig(seed, 300);
        const acked = new Set<string>();
        const fenced = new Set<bigint>();
        // A ledger id is never reused.
        const ids = [0n, 1n, 2n, 3n];
        for (const { do: what, ledger, entry } of steps) {
          const id = ids[ledger] ?? 0n;
          if (what === "fence") {
            rig.fence(id);
            fenced.add(id);
          } else if (what === "delete") {
            rig.bookie.forget(id);
            fenced.delete(id);
            for (const one of acked) if (one.startsWith(`${id}/`)) acked.delete(one);
            ids[ledger] = id + 4n;
          } else if (what === "checkpoint") rig.store.checkpoint();
          else if (what === "look") rig.store.checkpointIfDue();
          else if (what === "crash") {
            // Crash in the middle of ongoing work, with adds in flight.
            rig.send({
              type: "add",
              ledgerId: 9_999n,
              entryId: 99,
              masterKey: key,
              body: entryOf(9_999n, 99, 0),
            });
            rig.pass(entry * 100);
            rig.restart(entry % 2 === 0 ? "power" : "kill");
          } else {
            const status = rig.add(id, entry, entry - 1);
            expect(status).to.equal(fenced.has(id) ? "EFENCED" : "EOK");
            if (status === "EOK") acked.add(`${id}/${entry}`);
          }
        }
        for (const one of acked) {
          const [ledgerId = "", entryId = ""] = one.split("/");
          expect(rig.read(BigInt(ledgerId), Number(entryId))).to.equal(one);
        }
        for (const id of fenced) expect(rig.add(id, 50)).to.equal("EFENCED");
      }),
      { numRuns: 60 },
    );
  }).timeout(60_000);
});
