import { expect } from "chai";
import { QuorumlogError } from "#prod/index";

type Options = { readonly [name: string]: unknown };

/** One client and one sequence of entries: the log, a new ledger or a new stream. */
export interface Session {
  /** @returns the entry's position, in the form that `from` and `after` take. */
  append(data: Uint8Array | string, options?: Options): Promise<unknown>;
  /** @returns the positions, in any form. */
  appendAll(entries: Iterable<unknown>, options?: Options): AsyncGenerator<unknown>;
  tail(options: Options): AsyncGenerator<{ readonly data: Uint8Array }>;
  /** Every other method that takes call options, with valid arguments. */
  readonly calls: { readonly [method: string]: (options: Options) => Promise<unknown> };
  close(): Promise<void>;
}

export interface Subject {
  open(): Promise<Session>;
  /** Suspends the server that receives appends, without closing its connections. */
  suspend(): void;
  resume(): void;
  readonly errorClass: new (...args: never[]) => Error;
  /** The codes in which the clients differ. */
  readonly codes: { readonly closed: string; readonly badArgument: string };
}

const text = (data: Uint8Array): string => new TextDecoder().decode(data);

async function texts(entries: AsyncIterable<{ readonly data: Uint8Array }>): Promise<string[]> {
  const all: string[] = [];
  for await (const { data } of entries) all.push(text(data));
  return all;
}

/** What `LogClient`, `LedgerClient` and `StreamClient` all promise. docs/develop/clients.md describes it. */
export function clientContract(name: string, subject: Subject): void {
  describe(`the client contract: ${name}`, () => {
    const { codes } = subject;
    let session: Session;
    /** The position of an entry that precedes those of the test. */
    let start: unknown;

    beforeEach(async () => {
      session = await subject.open();
      start = await session.append("start");
    });
    afterEach(async () => {
      subject.resume();
      await session.close();
    });

    const stored = (): Promise<string[]> => texts(session.tail({ after: start, follow: false }));

    /** @returns `code retry` of the error. */
    async function failure(call: () => Promise<unknown>): Promise<string> {
      try {
        await call();
      } catch (error) {
        expect(error).to.be.instanceOf(subject.errorClass).and.instanceOf(QuorumlogError);
        return `${(error as QuorumlogError).code} ${(error as QuorumlogError).retry}`;
      }
      return "no error";
    }

    it("copies a buffer during the call, and stores appends in call order", async () => {
      const buffer = Buffer.alloc(3);
      await Promise.all(["one", "two", "six"].map((word) => session.append(buffer.fill(word))));
      expect(await stored()).to.deep.equal(["one", "two", "six"]);
    });

    it("gives each entry a buffer of its own, which the caller may transfer", async () => {
      const words = Array.from({ length: 50 }, (_, n) => `entry ${n}`);
      await Promise.all(words.map((word) => session.append(word)));
      const received: string[] = [];
      for await (const { data } of session.tail({ after: start, follow: false })) {
        expect(data.buffer.byteLength).to.equal(data.length);
        received.push(text(structuredClone(data, { transfer: [data.buffer] })));
      }
      expect(received).to.deep.equal(words);
      expect(await stored()).to.deep.equal(words);
    });

    it("yields views with `copy: false`, which later reads do not overwrite", async () => {
      const words = Array.from({ length: 300 }, (_, n) => `entry ${n} `.repeat(1 + 5 * n));
      await Promise.all(words.map((word) => session.append(word)));
      const views: Uint8Array[] = [];
      for await (const { data } of session.tail({ after: start, follow: false, copy: false }))
        views.push(data);
      expect(await stored()).to.deep.equal(words);
      expect(views.map(text)).to.deep.equal(words);
      for (const data of views) {
        expect(data.buffer.byteLength).to.be.above(data.length);
        // The `slice` of a Buffer would not copy.
        expect(data.slice().buffer.byteLength).to.equal(data.length);
      }
      expect(await failure(() => texts(session.tail({ follow: false, copy: "no" })))).to.equal(
        `${codes.badArgument} never`,
      );
    });

    it("starts a tail at `from`, or with the entry that follows `after`", async () => {
      const [, second, last] = await Promise.all(["a", "b", "c"].map((data) => session.append(data)));
      expect(await texts(session.tail({ from: second, follow: false }))).to.deep.equal(["b", "c"]);
      expect(await texts(session.tail({ after: second, follow: false }))).to.deep.equal(["c"]);
      expect(await texts(session.tail({ after: last, follow: false }))).to.deep.equal([]);
    });

    it("starts a tail at the start, the last entry or the end, and takes `after: null` as no position", async () => {
      await session.append("last");
      const all = await texts(session.tail({ follow: false }));
      for (const options of [{ from: "start" }, { after: null }])
        expect(await texts(session.tail({ ...options, follow: false }))).to.deep.equal(all);
      // A stream counts only the records that its writer has confirmed.
      while ((await texts(session.tail({ from: "last", follow: false }))).length > 1);
      expect(await texts(session.tail({ from: "last", follow: false }))).to.deep.equal(["last"]);
      expect(await texts(session.tail({ from: "end", after: null, follow: false }))).to.deep.equal([]);
      const tail = session.tail({ from: "end", timeoutMs: 1 });
      let first: string | undefined;
      void tail.next().then(({ value }) => (first = text(value.data)));
      while (first === undefined) await session.append("new");
      expect(first).to.equal("new");
      await tail.return(undefined);
    });

    it("refuses a condition instead of storing the entry, and offers only the options of the call", async () => {
      for (const name of [
        "expectedVersion",
        "expected_revision",
        "expect",
        "idempotencyKey",
        "msgID",
        "ifMatch",
      ]) {
        const { code, message } = await session.append("x", { [name]: 0 }).catch((error) => error);
        expect(code, name).to.equal(codes.badArgument);
        expect(message).to.match(/use EventClient.* Available: (txid, |entryId, )?timeoutMs, signal\.$/);
      }
      expect(await stored()).to.deep.equal([]);
      const { message } = await (async () => session.tail({ start: 1 }).next())().catch((error) => error);
      expect(message)
        .to.match(/Available: from, after, .*follow/)
        .and.not.contain("linearizable");
    });

    it("names the server that an append was waiting for", async () => {
      subject.suspend();
      const { message } = await session.append("x", { timeoutMs: 100 }).catch((error) => error);
      expect(message).to.match(/(waiting for|from) .*[\w.]+:\d+/);
    });

    it("delivers an entry that was just acknowledged with `follow: false`", async () => {
      let after = start;
      for (let round = 0; round < 10; round++) {
        const position = await session.append(`${round}`);
        expect(await texts(session.tail({ after, follow: false }))).to.deep.equal([`${round}`]);
        after = position;
      }
    });

    it("ends with `follow: false` although the loop keeps appending", async () => {
      await Promise.all([session.append("a"), session.append("b")]);
      const seen: string[] = [];
      for await (const { data } of session.tail({ after: start, follow: false })) {
        seen.push(text(data));
        await session.append("later");
      }
      expect(seen).to.deep.equal(["a", "b"]);
    });

    it("follows by default, beyond any timeout, and ends a pending wait when the loop is left", async () => {
      const tail = session.tail({ after: start, timeoutMs: 1 });
      const next = tail.next();
      await new Promise((resolve) => setTimeout(resolve, 30));
      await session.append("new");
      expect(text((await next).value.data)).to.equal("new");
      const pending = tail.next();
      await tail.return(undefined);
      expect((await pending).done).to.equal(true);
    });

    it("does nothing for a signal that is already aborted", async () => {
      const signal = AbortSignal.abort();
      expect(await failure(() => session.append("x", { signal }))).to.equal("cancelled never");
      expect(await failure(() => session.tail({ signal }).next())).to.equal("cancelled never");
      for (const [method, call] of Object.entries(session.calls))
        expect(await failure(() => call({ signal })), method).to.equal("cancelled never");
      await session.append("y");
      expect(await stored()).to.deep.equal(["y"]);
    });

    it("fails a waiting tail when its signal is aborted, or the client is closed", async () => {
      const stop = new AbortController();
      const tails = [session.tail({ from: start, signal: stop.signal }), session.tail({ from: start })];
      for (const tail of tails) await tail.next();
      const [aborted, closed] = tails.map((tail) => failure(() => tail.next()));
      stop.abort();
      expect(await aborted).to.equal("cancelled never");
      await session.close();
      expect(await closed).to.equal(`${codes.closed} never`);
    });

    it("rejects every call after close", async () => {
      await session.close();
      const closed = `${codes.closed} never`;
      expect(await failure(() => session.append("x"))).to.equal(closed);
      expect(await failure(() => session.tail({}).next())).to.equal(closed);
      for (const [method, call] of Object.entries(session.calls))
        expect(await failure(() => call({})), method).to.equal(closed);
    });

    it("refuses a bad argument or an unknown option of a tail with a typed error", async () => {
      const bad = `${codes.badArgument} never`;
      const bare = Object.create(null);
      for (const data of [undefined, 5, bare])
        expect(await failure(() => session.append(data as never))).to.equal(bad);
      for (const options of [{ timeoutMs: 0 }, { timeoutMs: "5" }, { timeoutMs: bare }, { signal: true }]) {
        expect(await failure(() => session.append("x", options))).to.equal(bad);
        for (const [method, call] of Object.entries(session.calls))
          expect(await failure(() => call(options)), method).to.equal(bad);
      }
      for (const options of [{ folow: false }, { follow: "no" }, { from: start, after: start }])
        expect(await failure(() => session.tail(options).next())).to.equal(bad);
      expect(await stored()).to.deep.equal([]);
    });

    it("reports an unknown outcome for an append that is in flight when the caller gives up", async () => {
      subject.suspend();
      const stop = new AbortController();
      const aborted = failure(() => session.append("aborted", { signal: stop.signal }));
      expect(await failure(() => session.append("late", { timeoutMs: 200 }))).to.match(/ unknown$/);
      stop.abort();
      expect(await aborted).to.match(/ unknown$/);
      subject.resume();
      await session.append("end");
      // This is why "later" or "never" would have been wrong.
      expect(await stored()).to.deep.equal(["aborted", "late", "end"]);
    });

    it("appends an iterable with backpressure, and stops at an invalid entry or when the loop is left", async () => {
      let produced = 0;
      function* endless() {
        for (;;) yield `${produced++}`;
      }
      let results = 0;
      for await (const _ of session.appendAll(endless())) if (++results === 3_000) break;
      expect(produced).to.be.at.most(3_000 + 2 * 1_024 + 1);
      const prefix = await stored();
      expect(prefix.length).to.be.at.least(3_000);
      expect(prefix).to.deep.equal(prefix.map((_, n) => `${n}`));

      const invalid = async () => {
        for await (const _ of session.appendAll(["valid", 5, "after"])) results += 1;
      };
      expect(await failure(invalid)).to.equal(`${codes.badArgument} never`);
      expect([results, (await stored()).slice(prefix.length)]).to.deep.equal([3_001, ["valid"]]);
    });

    it("leaves a prefix of an iterable whose batch times out", async () => {
      subject.suspend();
      const entries = Array.from({ length: 200 }, (_, n) => `${n}`.padEnd(4_000));
      expect(await failure(() => session.appendAll(entries, { timeoutMs: 200 }).next())).to.match(
        / unknown$/,
      );
      subject.resume();
      await session.append("end");
      const prefix = (await stored()).slice(0, -1);
      expect(prefix).to.deep.equal(entries.slice(0, prefix.length));
    });

    it("makes an append wait in a full queue until its timeout, and bounds what waits", async () => {
      subject.suspend();
      const large = new Uint8Array(1_000_000);
      const patient = { timeoutMs: 60_000 };
      const filling = Array.from({ length: 70 }, () => failure(() => session.append(large, patient)));
      const timedOut = failure(() => session.append("x", { timeoutMs: 50 }));
      const waiting = Array.from({ length: 270 }, () =>
        session.append(large, patient).catch(({ code }) => code),
      );
      expect(await timedOut).to.equal("timeout later");
      expect(await waiting.at(-1)).to.equal("pending-full");
      const closing = session.close();
      subject.resume();
      await closing;
      expect(await filling.at(-1)).to.equal(`${codes.closed} never`);
      expect(await waiting[0]).to.equal(codes.closed);
    });
  });
}
