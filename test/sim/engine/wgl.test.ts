import { expect } from "chai";
import * as fc from "fast-check";
import {
  type KeyValueCall,
  keyValueModel,
  type RegisterCall,
  registerModel,
} from "#sim/engine/linearizability/models";
import { linearizable, type TimedCall } from "#sim/engine/linearizability/wgl";

/** A register that has no value at first. */
const register = registerModel("nil");

describe("the search for a linearization", () => {
  it("agrees with trying all orders on random small histories of a register", async () => {
    const drawn = fc.tuple(fc.nat(2), fc.nat(2), fc.nat(9), fc.nat(5));
    let refused = 0;
    await fc.assert(
      fc.property(fc.array(drawn, { minLength: 1, maxLength: 6 }), (list) => {
        const calls = list.map(([kind, number, at, length]): TimedCall<RegisterCall> => {
          const value = number === 0 ? "nil" : String(number);
          const call: RegisterCall =
            kind === 0
              ? { op: "read", got: value }
              : kind === 1
                ? { op: "write", value }
                : { op: "swap", from: value, value: "1", got: length % 2 === 0 };
          return { call, invokedAt: at, returnedAt: at + length };
        });
        const { holds } = linearizable(register, calls);
        if (holds !== true) refused += 1;
        expect(holds).to.equal(someOrder(calls, register.initial));
      }),
      { numRuns: 2_000 },
    );
    expect(refused).to.be.within(100, 1_900);
  });

  it("lets a call that never returned take effect at any later time, or not at all", () => {
    const write: TimedCall<RegisterCall> = {
      call: { op: "write", value: "1" },
      invokedAt: 0,
      returnedAt: Number.POSITIVE_INFINITY,
    };
    const reads = (...values: readonly string[]) => [
      write,
      ...values.map((got, i): TimedCall<RegisterCall> => {
        return { call: { op: "read", got }, invokedAt: 2 * i + 1, returnedAt: 2 * i + 2 };
      }),
    ];
    expect(linearizable(register, reads("nil", "nil")).holds).to.equal(true);
    expect(linearizable(register, reads("nil", "1")).holds).to.equal(true);
    expect(linearizable(register, reads("1", "nil")).holds).to.equal(false);
  });

  it("returns unknown instead of exhausting memory", () => {
    const writes = [...Array(30).keys()].map((n): TimedCall<RegisterCall> => {
      return { call: { op: "write", value: String(n) }, invokedAt: 0, returnedAt: 9 };
    });
    const read: TimedCall<RegisterCall> = { call: { op: "read", got: "x" }, invokedAt: 10, returnedAt: 11 };
    expect(linearizable(register, [...writes, read], { statesMax: 1_000 })).to.deep.equal({
      holds: undefined,
      part: "",
    });
  });

  it("finds the one wrong response among 4,000 from 50 clients, and names its key", function () {
    this.timeout(60_000);
    const calls = storeHistory({ clients: 50, calls: 4_000, keys: 10 });
    expect(linearizable(keyValueModel, calls)).to.deep.equal({ holds: true });
    const wrong = calls.findLastIndex(({ call }) => call.op === "get" && call.got !== null);
    const { call, ...when } = calls[wrong] as TimedCall<KeyValueCall>;
    const lie: KeyValueCall = { key: call.key, op: "get", got: "never written" };
    const reported = calls.with(wrong, { ...when, call: lie });
    expect(linearizable(keyValueModel, reported)).to.deep.equal({ holds: false, part: call.key });
  });

  it("agrees with trying all orders when some calls never return", async () => {
    const drawn = fc.tuple(fc.boolean(), fc.nat(2), fc.nat(9), fc.option(fc.nat(5), { freq: 3 }));
    let rejected = 0;
    await fc.assert(
      fc.property(fc.array(drawn, { minLength: 1, maxLength: 6 }), (list) => {
        const calls = list.map(([writes, number, at, length]): TimedCall<RegisterCall> => {
          const value = number === 0 ? "nil" : String(number);
          const got = length === null ? undefined : value;
          const returnedAt = at + (length ?? Number.POSITIVE_INFINITY);
          return { call: writes ? { op: "write", value } : { op: "read", got }, invokedAt: at, returnedAt };
        });
        const { holds } = linearizable(register, calls);
        if (holds !== true) rejected += 1;
        expect(holds).to.equal(someOrder(calls, register.initial));
      }),
      { numRuns: 2_000 },
    );
    expect(rejected).to.be.within(100, 1_900);
  });
});

/** Tries every order that agrees with real time. */
function someOrder(left: readonly TimedCall<RegisterCall>[], state: string): boolean {
  if (left.length === 0) return true;
  return left.some((next) => {
    if (left.some((other) => other.returnedAt < next.invokedAt)) return false;
    const rest = left.filter((other) => other !== next);
    return register.step(state, next.call).some((after) => someOrder(rest, after));
  });
}

/**
 * A history of a correct store. Each client has one call at a time, which takes effect at some point in its
 * interval.
 */
function storeHistory(size: { readonly clients: number; readonly calls: number; readonly keys: number }) {
  let drawn = 1;
  const draw = (below: number): number => {
    drawn = (Math.imul(drawn, 48_271) >>> 0) % 0x7fff_ffff;
    return drawn % below;
  };
  const free = new Array<number>(size.clients).fill(0);
  const begun = [...Array(size.calls).keys()].map((n) => {
    const client = n % size.clients;
    const invokedAt = (free[client] ?? 0) + 1 + draw(20);
    const returnedAt = invokedAt + 1 + draw(100);
    free[client] = returnedAt;
    return {
      n,
      invokedAt,
      returnedAt,
      at: invokedAt + draw(returnedAt - invokedAt),
      key: `k${draw(size.keys)}`,
    };
  });
  const store = new Map<string, string>();
  return begun
    .sort((a, b) => a.at - b.at)
    .map(({ n, key, invokedAt, returnedAt }): TimedCall<KeyValueCall> => {
      if (draw(2) === 0)
        return { call: { key, op: "get", got: store.get(key) ?? null }, invokedAt, returnedAt };
      store.set(key, `v${n}`);
      return { call: { key, op: "put", value: `v${n}` }, invokedAt, returnedAt };
    });
}
