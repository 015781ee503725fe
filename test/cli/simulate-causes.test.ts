import { expect } from "chai";
import * as fc from "fast-check";
import { Columns } from "#simulate/columns";
import { excerpt } from "#simulate/excerpt";
import { namedKeys } from "#simulate/keys";
import { stepsOf } from "#simulate/steps";

const statement = (ms, n, text, parameters = [], result = "ok") => ({
  kind: "statement",
  at: ms * 1e3,
  host: "app",
  to: "db",
  connection: `app#${n}`,
  text,
  parameters,
  end: { at: ms * 1e3 + 100, result, isError: false },
});
const transaction = (ms, n, id) => [
  statement(ms, n, "begin"),
  statement(ms + 10, n, "update t set a = 1 where id = $1", [id]),
  statement(ms + 20, n, "commit"),
];
const request = (ms, untilMs, path) => ({
  kind: "http",
  at: ms * 1e3,
  host: "client",
  to: "app",
  method: "PUT",
  path,
  body: "",
  response: { at: untilMs * 1e3, status: 200, body: "" },
  end: { at: untilMs * 1e3 },
});
const note = (ms, host, text, facts) => ({ kind: "note", at: ms * 1e3, host, text, ...facts });
const times = (length, item) => Array.from({ length }, (_, n) => item(n)).flat();
const inOrder = (events) => stepsOf(events.toSorted((a, b) => a.at - b.at));
const text = (events, keys = []) => excerpt(inOrder(events), keys).join("\n");

describe("the causes in a report of simulate", () => {
  const serial = (fromMs) => times(50, (n) => transaction(fromMs + 30 * n, 1, `'s${n}'`));

  it("draws two overlapping transactions in columns, among many that resemble them", () => {
    const race = [...transaction(2_000, 1, "'a'"), ...transaction(2_005, 2, "'b'")];
    const lines = text([...serial(0), ...race, ...serial(3_000)]).split("\n");
    const start = lines.findIndex((line) => line.includes("│"));
    expect(
      lines.slice(start, start + 8).map((line) => line.trim().replace(/([ ─])\1+/g, "$1")),
    ).to.deep.equal([
      "app#1 > db │ app#2 > db",
      "─┼─",
      "2.000 s begin -> ok │",
      "2.005 s │ begin -> ok",
      "2.010 s update t set a = 1 where id = $1 ['a'] -> ok │",
      "2.015 s │ update t set a = 1 where id = $1 ['b'] -> ok",
      "2.020 s commit -> ok │",
      "2.025 s │ commit -> ok",
    ]);
  });

  it("shows each of five overlapping transactions, without columns if they are equally important", () => {
    const shown = text([...serial(0), ...times(5, (n) => transaction(2_000 + n, n + 1, "'r1'"))], ["r1"]);
    expect(shown.match(/app#\d > db: update .*'r1'/g)).to.have.length(5);
    expect(shown).not.to.include("│");
  });

  it("shows the request that overlaps a named one, and when each of a racing pair was answered", () => {
    const others = times(100, (n) => request(10 * n, 10 * n + 1, `/k${n}`));
    expect(text([...others, request(500.5, 502, "/x1")], ["x1"])).to.match(/PUT \/k50 .*\n.*PUT \/x1 /);
    expect(text([...others, request(502, 508, "/x1"), request(503, 505, "/x1")], ["x1"])).to.match(
      /0.502 s +PUT \/x1 +│\n +0.503 s +│ PUT \/x1\n +0.505 s +│ -> 200\n +0.508 s +-> 200 +│/,
    );
  });

  it("counts each omitted event at its own time", () => {
    const letters = (n) => String(n).replace(/\d/g, (digit) => "abcdefghij"[digit]);
    const line = (ms, text) => ({ kind: "log", at: ms * 1e3, host: "app", stream: "stdout", text });
    const events = times(200, (n) => [line(n, letters(n)), line(n + 0.5, `tick ${n}`)]);
    const [, omitted, ms] = /^ +… (\d+) events\n +0\.(\d+) s/.exec(
      text([...events, line(100.2, "id9")], ["id9"]),
    );
    expect(Number(omitted)).to.equal(2 * Number(ms));
  });

  it("takes the ids of an assertion from its strings, its id properties and its name", () => {
    const details = {
      missing: new Set(["a"]),
      order: { userId: 7, total: 8 },
      get broken() {
        throw new Error("a getter ran");
      },
      why: "order o1 has 2 receipts",
    };
    expect(namedKeys("no receipt for id9", details)).to.have.members(["a", "7", "o1", "id9"]);
    expect(namedKeys("it holds", { lost: [3, 4], sum: 5 })).to.deep.equal(["3", "4"]);
    const cyclic = { self: {} };
    cyclic.self = cyclic;
    expect(namedKeys("it holds", cyclic)).to.deep.equal([]);
  });

  it("abridges lists, and keeps tables and conditions", () => {
    const list = (item) => times(30, item).join(", ");
    const sent = (sql) => stepsOf([statement(0, 1, sql)])[0].call.sent;
    const columns = list((n) => `"t"."c${n}"`);
    expect(
      sent(
        `SELECT ${columns}, extract(day from d), 'from' FROM "t" WHERE a IN (${list((n) => n)}) AND b = 1`,
      ),
    ).to.equal('SELECT "t"."c0", … FROM "t" WHERE a IN (0, …) AND b = 1');
    expect(
      sent(
        `insert into t (${columns}) values (${list((n) => `$${n}`)}) on conflict do nothing returning ${columns}`,
      ),
    ).to.equal('insert into t ("t"."c0", …) values ($0, …) on conflict do nothing returning "t"."c0", …');
    expect(sent(`update t set ${list((n) => `c${n} = 1`)} where id = 1`)).to.match(
      /^update t set c0 .*… where id = 1$/,
    );
    const [a, b] = stepsOf(["a", "b"].map((table) => statement(0, 1, `select ${columns} from ${table}`)));
    expect(a.pattern).not.to.equal(b.pattern);
  });

  it("shows the write that held a lost id, and the next write to the same row", () => {
    const save = (ms, cart, items) =>
      statement(ms, 1, "update carts set items = $1 where id = $2", [items, cart]);
    const held = { ...save(500.5, "'c'", "'[…'"), truncatedKeys: ["id9"] };
    const events = [...times(200, (n) => save(5 * n, "'d'", "'[]'")), held, save(800.5, "'c'", "'[]'")];
    expect(text(events, ["id9"])).to.match(
      /'c'\] -> ok {2}\(contains id9\).*'c'\] -> ok {2}\(overwrites it without id9\)/s,
    );
  });

  it("shows a stalled reply where it is delayed and where it arrives, and the lock that expired meanwhile", () => {
    const stall = { until: 3e6, connection: "app#2" };
    const shown = text([
      statement(100, 1, "SET lock a PX 2000 NX", [], "'OK'"),
      statement(101, 2, "select n from t", [], "(n=5)"),
      statement(1_000.5, 3, "update t set n = 6"),
      note(102, "app", "stalls a request", { fault: "stallRequest", stall }),
      ...times(400, (n) =>
        statement(103 + 10 * n, 1, "SET lock b PX 2000 NX", [], n === 200 ? "'OK'" : "null"),
      ),
      note(2_100, "db", "expires the key lock", { isRoutine: true, expired: "lock" }),
    ]);
    expect(shown).to.match(
      /lock a .*! app stalls.*update t set n = 6.*db expires the key lock\n[^\n]*lock b PX 2000 NX -> 'OK'.*app#2 continues [^\n]*0.101 s: select n from t -> \(n=5\)/s,
    );
  });

  it("stays short and fast if 10,000 events all overlap @slow", () => {
    const events = times(2_500, (n) => [
      request(n, n + 500, `/k${n % 9}`),
      ...transaction(n, n % 40, `'k${n % 9}'`),
    ]);
    const before = process.cpuUsage();
    expect(excerpt(inOrder(events), ["k1", "k2"]).length).to.be.below(100);
    expect(process.cpuUsage(before).user).to.be.below(3e6);
  }).timeout(30_000);

  it("wraps any text within its column, and loses none of it", async () => {
    await fc.assert(
      fc.property(fc.string({ maxLength: 300, size: "max" }), fc.nat(2), (cell, column) => {
        const lines = new Columns(["a", "b", "c"], 60).cell(column, cell);
        expect(Math.max(...lines.map(({ length }) => length))).to.be.at.most(60);
        const parts = lines.map((line) => line.split("│")[column]);
        expect(parts.join("").replaceAll(" ", "")).to.equal(cell.replaceAll(" ", ""));
      }),
    );
  });
});
