import { expect } from "chai";
import * as fc from "fast-check";
import { runTask } from "#core/base/task";
import { snapshotChunkBytesMax } from "#core/commitlog/application";
import { CommitFilter, newAppend, StreamReader } from "#core/events/event-calls";
import { EventStore } from "#core/events/event-store";
import { streamCharsMax } from "#core/events/format";

const bytes = (text: string) => new TextEncoder().encode(text);
const all = (chunks) => [...{ [Symbol.iterator]: () => chunks }];

/** A store with its log, which answers at once. */
class Log {
  store = new EventStore();
  readonly entries = [];
  queries = 0;

  apply(body: Uint8Array) {
    const entry = { index: this.entries.length, term: 1, body };
    this.entries.push(entry);
    return JSON.parse(new TextDecoder().decode(this.store.apply(entry)));
  }

  add(stream: string, count: number, expectedVersion, id = `${this.entries.length}`) {
    return this.apply(newAppend(stream, [...Array(count).keys()], { id, expectedVersion }).body);
  }

  query = (query) => (done) => {
    this.queries += 1;
    done(undefined, this.store.answerQuery(query));
  };
  get = (index) => (done) => done(undefined, this.entries[index]);
}

function run(task) {
  let result: unknown[] = [];
  runTask(task, (...ended) => (result = ended));
  if (result[0] !== undefined) throw result[0];
  return result[1];
}

describe("EventStore", () => {
  it("states the sizes of commits, so that a read fetches small ones together and large ones alone", () => {
    const log = new Log();
    for (const [id, chars] of [1, 1, 1, 300_000, 300_000, 1, 1].entries())
      log.apply(newAppend("a", ["x".repeat(chars)], { id: `${id}`, expectedVersion: "any" }).body);
    const batches = () => {
      const reader = new StreamReader("a", 0);
      const sizes = [];
      for (let batch = run(reader.next(log)); batch.length > 0; batch = run(reader.next(log)))
        sizes.push(batch.length);
      return sizes;
    };
    expect(batches()).to.deep.equal([3, 1, 1, 2]);
    // A snapshot has no sizes, so the reader estimates them from the first commit.
    log.store.restore(all(log.store.snapshot()));
    expect(batches()).to.deep.equal([1, 6]);
  });

  it("matches a model of versions and ids, across snapshots that are taken while it changes", async () => {
    const stream = fc.constantFrom("a", "__proto__", "\ud800", "\ufeffa");
    const step = fc.tuple(
      stream,
      fc.integer({ min: 1, max: 3 }),
      fc.oneof(fc.constant("any"), fc.nat(4)),
      fc.nat(9),
      fc.boolean(),
    );
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 30 }), (steps) => {
        const log = new Log();
        const [versions, firsts] = [new Map(), new Map()];
        for (const [name, count, expected, id, restarts] of steps) {
          const [actualVersion, first] = [versions.get(name) ?? 0, firsts.get(`${id} ${name}`)];
          const ok = { version: actualVersion + count, index: log.entries.length };
          const snapshot = log.store.snapshot();
          const head = snapshot.next().value;
          const outcome = log.add(name, count, expected, `${id}`);
          if (first !== undefined) expect(outcome).to.deep.equal({ refused: "duplicate", first });
          else if (expected !== "any" && expected !== actualVersion)
            expect(outcome).to.deep.equal({ refused: "conflict", actualVersion });
          else {
            expect(outcome).to.deep.equal({ ok });
            versions.set(name, ok.version);
            firsts.set(`${id} ${name}`, ok);
          }
          if (!restarts) continue;
          log.store = new EventStore();
          log.store.restore([head, ...all(snapshot)]);
          expect(log.apply(log.entries.pop().body)).to.deep.equal(outcome);
        }
      }),
      { numRuns: 40 },
    );
  });

  it("refuses what exceeds its limits, also after a restart, but still recognizes a repeated append", () => {
    const log = new Log();
    log.add("a", 2, 0, "first");
    log.add("b", 2, 0);
    const chunks = all(log.store.snapshot());
    log.store = Object.assign(new EventStore(), { limits: { streamsMax: 2, eventsMax: 5 } });
    log.store.restore(chunks);
    expect(log.add("c", 1, 0)).to.deep.equal({ refused: "limit-reached", limit: "2 streams" });
    expect(log.add("a", 2, 2)).to.deep.equal({ refused: "limit-reached", limit: "5 events" });
    expect(log.add("a", 1, 2).ok.version).to.equal(3);
    expect(log.add("a", 2, 0, "first").first).to.deep.equal({ version: 2, index: 0 });
  });

  it("refuses any other entry, and any other program's snapshot", () => {
    const log = new Log();
    const valid = JSON.parse(
      new TextDecoder().decode(newAppend("a", [1], { id: "x", expectedVersion: 0 }).body),
    );
    const changes = [
      { eventStream: "" },
      { id: "z" },
      { expectedVersion: -1 },
      { events: [] },
      { events: "ab" },
    ];
    for (const text of [
      "",
      "plain",
      "null",
      '{"eventStream":',
      ...changes.map((one) => JSON.stringify({ ...valid, ...one })),
    ])
      expect(log.apply(bytes(text)), text).to.deep.equal({ refused: "not an append of events" });
    expect(log.add("a", 1, 0).ok.version).to.equal(1);
    for (const chunks of [[], [bytes("[]")]])
      expect(() => log.store.restore(chunks)).to.throw("another program");
  });

  it("writes snapshots in bounded chunks, even with the longest names", () => {
    const log = new Log();
    for (let n = 0; n < 400; n++) log.add(`${n}`.padEnd(streamCharsMax, "\0"), 1, 0);
    expect(Math.max(...all(log.store.snapshot()).map(({ length }) => length))).to.be.at.most(
      snapshotChunkBytesMax,
    );
  });
});

describe("readers of events", () => {
  it("read a stream of several pages from within a commit, up to its version at the start", () => {
    const log = new Log();
    for (let n = 0; n < 1_100; n++) log.add("a", 2, "any");
    const reader = new StreamReader("a", 3);
    const commits = [];
    for (let next = run(reader.next(log)); next.length > 0; next = run(reader.next(log))) {
      commits.push(...next);
      log.add("a", 1, "any");
    }
    expect(commits[0]).to.deep.include({ version: 4, events: [1] });
    expect(commits.map(({ version }) => version)).to.deep.equal(
      [...Array(1_099).keys()].map((n) => 2 * n + 4),
    );
  });

  it("follow many entries with few queries", () => {
    const log = new Log();
    for (let n = 0; n < 1_500; n++) log.add("a", 1, n < 1_100 ? n : 0);
    const filter = new CommitFilter(true);
    expect(log.entries.filter((entry) => run(filter.commitIn(log, entry)))).to.have.length(1_100);
    expect(log.queries).to.equal(3);
  });

  it("fail if the log lacks a commit", () => {
    const log = new Log();
    for (const version of [0, 1]) log.add("a", 1, version);
    expect(() => run(new CommitFilter(true).commitIn(log, log.entries[1]))).to.throw(
      "lacks the commit at index 0",
    );
  });
});
