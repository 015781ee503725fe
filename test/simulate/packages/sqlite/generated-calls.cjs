// node generated-calls.cjs DRIVER SEED CALLS: makes random calls on three connections, and prints each outcome.
const fs = require("node:fs");
const { inspect } = require("node:util");

const [driver, seed, count] = process.argv.slice(2);
const isNode = driver === "node:sqlite";
const sqlite = require(driver);
let state = Number(seed);
const below = (limit) => {
  state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
  return Math.floor(((Math.imul(state ^ (state >>> 15), 0x2c1b3c6d) >>> 0) / 2 ** 32) * limit);
};
const pick = (choices) => choices[below(choices.length)];
const show = (value) =>
  inspect(value, { depth: 5, breakLength: Infinity, compact: true, maxStringLength: 120 });

const validValues = [
  0,
  1,
  2,
  3,
  -1,
  1.5,
  NaN,
  Infinity,
  2n,
  2n ** 60n,
  "",
  "a",
  "é😀",
  "x".repeat(9_000),
  null,
  Buffer.from("b"),
  new Uint8Array(0),
  new Uint16Array([1, 2]),
];
const oddValues = [
  undefined,
  true,
  2n ** 64n,
  {},
  [1],
  new Date(0),
  Symbol.iterator,
  new ArrayBuffer(1),
  "a\0b",
];
const value = () => pick(below(12) === 0 ? oddValues : validValues);
const flag = () => pick([true, true, false, false, 1]);
const schema = `
  create table if not exists items (id integer primary key, a, b text unique, check (a is not -1));
  create table if not exists parts (item references items deferrable initially deferred);
  create virtual table if not exists words using fts5 (body)`;
const statements = `insert into items (a, b) values (?, ?)
insert or replace into items (a, b) values (:x, @y)
insert into items (a) values (?) returning id, a
insert or rollback into items (id) values (2)
insert into parts values (?) returning item
insert into words values ('red fox')
select rowid from words where words match 'fox' limit 2
update items set a = ? where id % 3 = 0
delete from items where id > 6
delete from parts
select * from items limit 4
select id, typeof(a), length(b) from items order by id desc limit 3
select id, item, 1 as id from items left join parts on item = id limit 2
select ?, typeof(?)
select :x, ?
select ?2, ?1
select $x, :x
select echo(?), odd(), json_object('a', 1) ->> 'a'
select fails() from items
select total_of(id), total_of(1) filter (where 0) from items
select total_of(id) over (order by id rows 1 preceding) as sum from items limit 3
select datetime(1700000000, 'unixepoch', 'localtime'), sqrt(4)
select "missing"
select * from missing
selec 1
select 1; select 2
select 1; -- comment
-- comment
begin
begin immediate
begin exclusive
commit
commit
commit
rollback
rollback
savepoint a
release a
rollback to a
vacuum`.split("\n");
const pragmas = [
  ...["wal", "wal", "delete", "truncate", "persist", "memory", "off"].map((mode) => `journal_mode = ${mode}`),
  ...[
    "synchronous",
    "synchronous",
    "synchronous = full",
    "foreign_keys",
    "page_size",
    "page_count",
    "busy_timeout",
  ],
  ...[
    "integrity_check(items)",
    "wal_checkpoint",
    "wal_checkpoint(truncate)",
    "user_version = 3",
    "table_info(parts)",
  ],
];

function argumentsFor(sql) {
  if (below(10) === 0)
    return pick([[], [value()], [[value(), 1]], [{ x: 1, z: 2 }], [{ ":x": 1 }, {}], [1, 2, 3]]);
  const named = [...sql.matchAll(/[:@$](\w)/g)].map(([, name]) => [name, value()]);
  return [...(named.length > 0 ? [Object.fromEntries(named)] : []), ...[...sql.matchAll(/\?/g)].map(value)];
}

let file;
let trace = [];

function open(path = file, isReadOnly = false) {
  const db = isNode
    ? new sqlite.DatabaseSync(path, { readOnly: isReadOnly, readBigInts: below(5) === 0 })
    : sqlite(path, { readonly: isReadOnly, timeout: 0, verbose: (sql) => trace.push(sql.slice(0, 30)) });
  db.function("echo", { deterministic: true }, (given) => given);
  db.function("odd", value);
  db.function("fails", () => {
    throw new RangeError("from a function");
  });
  db.aggregate("total_of", {
    start: () => 0,
    step: (sum, n) => sum + n,
    inverse: (sum, n) => sum - n,
    result: String,
  });
  retained.push(db);
  return db;
}

/** Calls a method, and notes the call for the output. */
function call(target, method, ...args) {
  trace.push(`${method}${show(args)}`);
  const result = target?.[method]?.(...args);
  return result && result === target ? "itself" : result;
}

// The garbage collector would close statements and connections at an arbitrary time.
const retained = [];
function prepare(user) {
  const sql = pick(statements);
  Object.assign(user, { statement: call(user.db, "prepare", sql), sql });
  retained.push(user.statement);
}
const execute = (user) => call(user.statement, pick(["run", "run", "get", "all"]), ...argumentsFor(user.sql));
function close(user) {
  const { iterator } = user;
  user.iterator = undefined;
  if (!isNode) iterator?.return();
  if (isNode ? user.db.isOpen : user.db.open) user.db.close();
}

const actions = [
  ...Array(14).fill((user) => prepare(user) ?? execute(user)),
  ...Array(3).fill(({ db }) => call(db, "exec", `${pick(statements)};\n${pick(statements)}`)),
  ...Array(3).fill(({ db }) =>
    isNode ? call(db, "prepare", `pragma ${pick(pragmas)}`).all() : call(db, "pragma", pick(pragmas)),
  ),
  ...Array(3).fill((user) => call(user.iterator, pick(["next", "next", "return"]))),
  execute,
  execute,
  (user) => {
    user.iterator?.return();
    user.iterator = call(user.statement, "iterate", ...argumentsFor(user.sql));
    return call(user.iterator, "next");
  },
  (user) => {
    close(user);
    if (below(8) > 0) user.db = open(file, below(8) === 0);
  },
  ({ db, statement }) =>
    pick([
      () => call(statement, "columns"),
      () => call(db, pick(["exec", "prepare"]), 1),
      () => open("missing/a.db"),
    ])(),
  () => ["", "-journal", "-wal"].map((suffix) => fs.statSync(file + suffix, { throwIfNoEntry: false })?.size),
];
const betterActions = [
  (user) => [call(user.statement, pick(["pluck", "expand", "raw", "safeIntegers"]), flag()), execute(user)],
  ({ statement, sql }) => call(statement, "bind", ...argumentsFor(sql)),
  ({ db, statement }) => [db, statement, String(statement).slice(0, 20)],
  ({ db }) => call(db, pick(["defaultSafeIntegers", "unsafeMode"]), flag()),
  (user) =>
    call(
      user.db.transaction(() => prepare(user) ?? execute(user)),
      pick(["deferred", "immediate", "exclusive"]),
    ),
  ({ db }) => sqlite(call(db, "serialize")).prepare("select count(*) from items").get(),
];
const nodeActions = [
  (user) => [
    call(
      user.statement,
      `set${pick(["ReadBigInts", "ReturnArrays", "AllowBareNamedParameters", "AllowUnknownNamedParameters"])}`,
      flag(),
    ),
    execute(user),
  ],
  ({ db, statement }) => [
    db.isOpen,
    db.isTransaction,
    db.location().endsWith(file),
    db.limits?.attach,
    statement?.sourceSQL,
    statement?.expandedSQL,
  ],
  ({ db, statement }) =>
    pick([
      () => call(db, "open"),
      () => call(statement, "close"),
      () => call(statement, "stat", "sort"),
      () => call(db, "loadExtension", "a"),
    ])(),
  () => call(open(":memory:").createTagStore(2), pick(["run", "get", "all"]), ["select ", " as a"], value()),
  () => {
    const [source, target] = [open(":memory:"), open(":memory:")];
    for (const db of [source, target]) db.exec("create table t (id primary key, a)");
    const session = source.createSession();
    call(source.prepare("insert into t values (1, ?)"), "run", value());
    const changes = call(session, pick(["changeset", "patchset"]));
    const applied = [
      target.applyChangeset(changes),
      target.applyChangeset(changes, { onConflict: () => below(4) }),
    ];
    source.deserialize(target.serialize());
    source.setAuthorizer((...args) => (args[2] === "a" ? pick([0, 1, 2, 3, "a"]) : 0));
    return [changes.length, applied, source.prepare("select * from t").all()];
  },
];
actions.push(...(isNode ? nodeActions : betterActions));

async function main() {
  const callsPerFile = 100;
  for (let round = 0; round < count / callsPerFile; round++) {
    file = `${round}.db`;
    state = Math.imul(seed * 1_000 + round, 0x9e3779b1);
    const users = [0, 1, 2].map(() => ({ db: open(), sql: "" }));
    users[0].db.exec(`pragma journal_mode = ${pick(["wal", "delete"])}; begin; ${schema}; commit`);
    for (let n = 0; n < callsPerFile; n++) {
      const index = below(users.length);
      let outcome;
      trace = [];
      try {
        outcome = show(pick(actions)(users[index]));
      } catch (error) {
        outcome = `${error.name}: ${error.message} ${show({ ...error })}`;
      }
      console.log(`${index} ${trace.join(" ")} => ${outcome}`.replace(/\s+/g, " ").slice(0, 1_500));
    }
    users.forEach(close);
    const db = open();
    const pages = await (isNode ? sqlite.backup(db, `${file}.copy`, { rate: 2 }) : db.backup(`${file}.copy`));
    console.log(show([pages, open(`${file}.copy`).prepare("select count(*) from items").get()]));
  }
  console.log(
    Object.entries(sqlite.constants ?? {})
      .sort()
      .join(),
  );
}

void main();
