import { expect } from "chai";
import { LogError } from "#core/base/errors";
import type { AppendResult } from "#core/client/client";
import { appendAll, appendedAt, batchEntriesMax, type EntrySource } from "#prod/clients/common/append-all";
import { PacedPieces } from "#prod/clients/common/paced-pieces";

/** A log in memory, and the batches that it was given. */
class Log {
  readonly batches: string[][] = [];
  next = 0;
  underWay = 0;
  fault: { readonly at: number; readonly error: LogError } | undefined;

  private async append(batch: readonly Uint8Array[]): Promise<AppendResult> {
    this.underWay += 1;
    await new Promise((resolve) => setImmediate(resolve));
    this.underWay -= 1;
    if (this.fault?.at === this.batches.length) throw this.fault.error;
    this.batches.push(batch.map((body) => Buffer.from(body).toString()));
    return { term: 1, indexes: batch.map(() => this.next++) };
  }

  all(source: EntrySource<string>, signal?: AbortSignal) {
    const batches = new PacedPieces(async (piece: readonly Uint8Array[]) => {
      const result = await this.append(piece);
      return piece.map((_, at) => appendedAt(result, at));
    });
    return appendAll(source, () => ({
      signal,
      bodyOf: (text: string) => {
        if (text === "") throw new LogError("bad-configuration", "no entry");
        return Buffer.from(text);
      },
      append: (batch) => batches.append(batch),
      cancelled: (message) => new LogError("cancelled", message),
    }));
  }
}

describe("appending all entries of an iterable", () => {
  const texts = Array.from({ length: 5_000 }, (_, at) => `entry ${at}`);

  it("yields each entry's position in order, with one batch in flight at a time", async () => {
    const log = new Log();
    const seen: number[] = [];
    for await (const { index } of log.all(texts)) {
      expect(log.underWay).to.equal(0);
      seen.push(index);
    }
    expect(log.batches.flat()).to.deep.equal(texts);
    expect(seen).to.deep.equal(texts.map((_, at) => at));
    expect(Math.max(...log.batches.map(({ length }) => length))).to.equal(batchEntriesMax);
  });

  it("stores the whole source if it is awaited instead, and returns the positions or the error", async () => {
    const log = new Log();
    const results = log.all(texts);
    expect((await results).map(({ index }) => index)).to.deep.equal(texts.map((_, at) => at));
    expect(await results).to.have.length(texts.length);
    expect(log.batches.flat()).to.deep.equal(texts);
    expect(await log.all(["valid", ""]).then(undefined, ({ code }) => code)).to.equal("bad-configuration");
  });

  it("fits its batches to the speed of the log", async () => {
    let [now, bytesPerMs] = [0, 10_000];
    const tookMs: number[] = [];
    const batches = new PacedPieces(async (piece) => {
      tookMs.push(5 + (piece.length * 1_000) / bytesPerMs);
      now += tookMs.at(-1);
      return piece;
    });
    const appendBatch = async () => {
      tookMs.length = 0;
      for await (const _ of batches.append(Array(1_000).fill(new Uint8Array(1_000))));
    };
    performance.now = () => now;
    try {
      await appendBatch();
      await appendBatch();
      await appendBatch();
      expect(tookMs, "a fast log gets whole batches").to.have.length(1);
      bytesPerMs = 100;
      await appendBatch();
      await appendBatch();
      expect(Math.max(...tookMs)).to.be.below(500);
    } finally {
      Reflect.deleteProperty(performance, "now");
    }
  });

  it("reads an endless source one batch ahead, and lets it clean up when the loop is left", async () => {
    const log = new Log();
    let read = 0;
    let cleaned = false;
    function* endless(): Generator<string> {
      try {
        for (;;) yield `entry ${read++}`;
      } finally {
        cleaned = true;
      }
    }
    for await (const { index } of log.all(endless())) {
      expect(read - log.next).to.be.at.most(batchEntriesMax + 1);
      if (index === 3_000) break;
    }
    const { next } = log;
    await new Promise((resolve) => setTimeout(resolve, 5));
    expect([cleaned, log.next, log.underWay]).to.deep.equal([true, next, 0]);
  });

  it("appends a slow source's entries immediately, and closes without waiting for the source", async () => {
    const log = new Log();
    async function* slow(): AsyncGenerator<string> {
      yield "one";
      await new Promise(() => undefined);
    }
    const results = log.all(slow());
    expect((await results.next()).value).to.deep.equal({ index: 0, term: 1 });
    const waiting = results.next();
    await results.return();
    expect((await waiting).done).to.equal(true);
    const abort = new AbortController();
    const aborted = log.all(slow(), abort.signal);
    await aborted.next();
    const next = aborted.next().catch((error: LogError) => error.code);
    abort.abort();
    expect(await next).to.equal("cancelled");
  });

  it("throws an error only after yielding the appended entries, and leaves no gap", async () => {
    const appended = async (log: Log, source: EntrySource<string>): Promise<string> => {
      let count = 0;
      try {
        for await (const _ of log.all(source)) count += 1;
      } catch (error) {
        return `${count}: ${(error as Error).message}`;
      }
      return `${count}`;
    };
    const failing = new Log();
    failing.fault = { at: 2, error: new LogError("timeout", "no answer") };
    expect(await appended(failing, texts)).to.equal(`${failing.next}: no answer`);
    expect(failing.batches.flat()).to.deep.equal(texts.slice(0, failing.next));
    expect(await appended(new Log(), ["a", "b", "", "c"])).to.equal("2: no entry");
    function* broken(): Generator<string> {
      yield "a";
      throw new Error("the disk is gone");
    }
    expect(await appended(new Log(), broken())).to.equal("1: the disk is gone");
  });
});
