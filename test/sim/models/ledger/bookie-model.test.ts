import { expect } from "chai";
import { defaultBookieLimits } from "#core/ledger/bookie/limits";
import { BookieModel } from "#sim/models/ledger/model/bookie-model";
import { int64s } from "#sim/models/ledger/workload/protocol-v2";

const conditions = { metadata: "verified" };
const ids = { txnId: 1n, ledgerId: 7n };
const masterKey = Uint8Array.of(1);
const bodyOf = (entryId: number) => int64s(7n, entryId, entryId - 1, 0);
const add = (entryId: number, more = {}) => ({
  type: "add",
  ...ids,
  entryId,
  masterKey,
  body: bodyOf(entryId),
  ...more,
});
const read = (entryId: number, more = {}) => ({ type: "read", ...ids, entryId, ...more });

describe("the model of a bookie", () => {
  let model: BookieModel;
  beforeEach(() => {
    model = new BookieModel(() => false);
  });

  /** @returns the property that the response violates. */
  function exchange(request, status: string, more = {}): string | undefined {
    const pending = model.arrive(request, conditions, defaultBookieLimits, 0);
    const response = { type: request.type, ...ids, entryId: request.entryId, status, ...more };
    return model.respond(pending, { response, conditions, now: 0 })?.[0];
  }

  it("requires an acknowledged entry after a restart, with its content", () => {
    expect(exchange(add(0), "EOK")).to.equal(undefined);
    model.restarted();
    expect(exchange(read(0), "EOK", { body: bodyOf(0), maxLac: -1 })).to.equal(undefined);
    expect(exchange(read(0), "EOK", { body: bodyOf(1), maxLac: -1 })).to.equal("entry-as-written");
    expect(exchange(read(0), "ENOENTRY")).to.equal("stored-entry-stays");
  });

  it("lets a restart lose an entry with deferred sync only until it is forced", () => {
    exchange(add(0, { writeFlags: 1 }), "EOK");
    exchange({ type: "force", ...ids }, "EOK");
    exchange(add(1, { writeFlags: 1 }), "EOK");
    model.restarted();
    expect(exchange(read(1), "ENOENTRY")).to.equal(undefined);
    expect(exchange(read(0), "ENOENTRY")).to.equal("stored-entry-stays");
  });

  it("allows only recovery adds after a fence, and only the first master key", () => {
    expect(exchange(add(0), "EFENCED")).to.equal("bookie-refuses-with-cause");
    exchange(read(-1, { flag: "FENCE_LEDGER", masterKey }), "ENOENTRY");
    expect(exchange(add(0), "EOK")).to.equal("fenced-rejects-adds");
    expect(exchange(add(0, { flag: "RECOVERY_ADD" }), "EOK")).to.equal(undefined);
    expect(exchange(add(1, { flag: "RECOVERY_ADD", masterKey: Uint8Array.of(2) }), "EOK")).to.equal(
      "master-key",
    );
  });
});
