import { expect } from "chai";
import { LogError } from "#core/base/errors";
import { checkedTimeoutMs, EntryCopies } from "#prod/clients/common/client-input";
import { LogClient } from "#prod/clients/log/log-client";

/** A value that untyped JavaScript might pass. */
const anything = (value: unknown): never => value as never;

describe("arguments passed to the library", () => {
  // Nothing listens there, and no connection is attempted: each call is rejected first.
  const client = new LogClient({ peers: "n0-127.0.0.1:1" });
  after(() => client.close());

  const faultOf = async (call: () => Promise<unknown>): Promise<string> => {
    const error = await call().catch((thrown: unknown) => thrown);
    if (!(error instanceof LogError)) throw new Error(`no LogError: ${String(error)}`);
    expect(error.retry).to.equal("never");
    return `${error.code}: ${error.message}`;
  };

  it("an entry is a string or a Uint8Array, and nothing else that has a length", async () => {
    const wrong: readonly [value: unknown, told: string][] = [
      [undefined, "undefined"],
      [null, "null"],
      [5, "of type Number"],
      [{ length: 3 }, "of type Object"],
      [[1, 2], "of type Array"],
      [new Uint16Array(2), "of type Uint16Array"],
      [new ArrayBuffer(2), "of type ArrayBuffer"],
    ];
    for (const [value, reported] of wrong) {
      const fault = `bad-configuration: an entry is ${reported}; allowed: a string or a Uint8Array`;
      expect(await faultOf(() => client.append(anything(value)))).to.equal(fault);
      expect(await faultOf(() => client.appendBatch(["good", anything(value)]))).to.equal(fault);
    }
    expect(await faultOf(() => client.appendBatch(anything("text")))).to.match(
      /the entries are of type String/,
    );
  });

  it("an unknown option is refused, with a suggestion", () => {
    expect(() => new LogClient(anything({ peer: "n0-127.0.0.1:1" }))).to.throw(
      LogError,
      /^unknown option "peer"\. Did you mean peers\?/,
    );
  });

  it("so is an unknown call option, and a flag that is not a boolean", async () => {
    expect(await faultOf(() => client.append("x", anything({ timeout: 5 })))).to.match(
      /unknown option "timeout"\. Did you mean timeoutMs\?/,
    );
    expect(await faultOf(() => client.tail(anything({ form: 3 })).next())).to.match(/Did you mean from\?/);
    expect(await faultOf(() => client.tail(anything({ follow: "false" })).next())).to.match(
      /follow is "false"/,
    );
    expect(await faultOf(() => client.get(1, anything({ linearizable: "false" })))).to.match(
      /linearizable is/,
    );
  });

  it("accepted data is copied", () => {
    const buffer = Buffer.from("as it was");
    const copies = new EntryCopies();
    const [first] = copies.ofAll([buffer]);
    buffer.fill(0);
    expect(new TextDecoder().decode(first)).to.equal("as it was");
    expect([...copies.of("é")]).to.deep.equal([0xc3, 0xa9]);
    // Small and large entries, crossing the boundaries of the buffers that they share.
    const given = Array.from({ length: 200 }, (_, n) => new Uint8Array((n * 977) % 20_000).fill(n));
    const taken = given.map((data) => copies.of(data));
    expect(taken).to.deep.equal(given);
    for (const copy of taken) expect(Object.getPrototypeOf(copy)).to.equal(Uint8Array.prototype);
  });

  it("invalid ids, indexes and timeouts are refused with a code", async () => {
    expect(await faultOf(() => client.transfer("n X"))).to.equal(
      'unknown-node: no node has the id "n X" (allowed: letters, digits, ".", "_")',
    );
    for (const id of [undefined, null, ["n1"], 5])
      expect(await faultOf(() => client.transfer(anything(id)))).to.match(
        /^unknown-node: no node has the id /,
      );
    expect(await faultOf(() => client.status("../n0"))).to.match(/^unknown-node/);
    expect(await faultOf(() => client.setReadOnly("", true))).to.match(/^unknown-node/);
    expect(await faultOf(() => client.setReadOnly("n0", anything("false")))).to.match(
      /^bad-configuration: readOnly/,
    );
    expect(await faultOf(() => client.get(-1))).to.match(/^index-out-of-range/);
    for (const cluster of ["zz", "0".repeat(31), anything(7)])
      expect(await faultOf(async () => new LogClient({ cluster }))).to.match(
        /^bad-configuration: cluster is /,
      );
    // A timer with a longer delay would fire immediately.
    expect(checkedTimeoutMs(Number.POSITIVE_INFINITY)).to.equal(2 ** 31 - 1);
    for (const timeoutMs of [-1, 0, Number.NaN, anything("1s")]) {
      const reported = /^bad-configuration: timeoutMs is .*; it must be a number above 0/;
      expect(await faultOf(() => client.readIndex({ timeoutMs }))).to.match(reported);
      expect(await faultOf(async () => new LogClient({ timeoutMs }))).to.match(reported);
    }
    expect(await faultOf(async () => new LogClient({ group: "a/b" }))).to.match(/^bad-configuration: group/);
  });

  it("options of the wrong type are refused at the call, not later in a callback", async () => {
    const wrong: readonly [options: unknown, told: RegExp][] = [
      [null, /^bad-configuration: options is null; allowed: an object/],
      ["n0-a:1", /options is of type String/],
      [{ name: 5 }, /name is of type Number; allowed: a string/],
      [{ peers: 5 }, /peers is of type Number/],
      [{ group: 5 }, /group is of type Number/],
      [{ cluster: {} }, /cluster is of type Object/],
      [{ sessions: "no" }, /sessions is "no"; allowed: true or false/],
      [{ tls: {} }, /tls\.ca is undefined; allowed: the path of a PEM file, or its contents/],
      [{ tls: null }, /tls is null/],
      [{ tls: { ca: "ca.pem", cert: 5 } }, /tls\.cert is of type Number/],
    ];
    for (const [options, reported] of wrong)
      expect(await faultOf(async () => new LogClient(anything(options)))).to.match(reported);
    const calls: readonly ((options: never) => Promise<unknown>)[] = [
      (options) => client.append("x", options),
      (options) => client.appendBatch(["x"], options),
      (options) => client.get(1, options),
      (options) => client.readIndex(options),
      (options) => client.status("n0", options),
      (options) => client.transfer("n0", options),
      (options) => client.setReadOnly("n0", true, options),
      (options) => client.tail(options).next(),
    ];
    for (const call of calls) {
      expect(await faultOf(() => call(anything(null)))).to.match(/^bad-configuration: options is null/);
      expect(await faultOf(() => call(anything({ signal: {} })))).to.match(
        /^bad-configuration: signal is of type Object; allowed: an AbortSignal/,
      );
    }
  });

  it("text that UTF-8 cannot encode is refused, not stored altered", async () => {
    for (const text of ["\ud800", "a\udc00b"]) {
      const fault = await faultOf(() => client.append(text));
      expect(fault).to.match(/^bad-configuration: an entry is text with a lone surrogate/);
      expect(await faultOf(() => client.appendBatch(["good", text]))).to.equal(fault);
    }
  });
});
