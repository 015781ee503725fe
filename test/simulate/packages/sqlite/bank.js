// Transfers money on a pool of connections. A transaction spans a pause, so the connections contend for the lock.
import { createServer } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";

const { DRIVER, PRAGMAS = "" } = process.env;
const driver = await import(DRIVER);
const Database = driver.DatabaseSync ?? driver.default;

function connect() {
  const db = new Database("bank.db", { timeout: 2 });
  db.exec(PRAGMAS);
  return db;
}

const idle = [connect()];
idle[0].exec(`begin;
  create table if not exists accounts (id integer primary key, balance);
  create table if not exists transfers (id text, at default (unixepoch('subsec')), receipt default (randomblob(300)));
  insert or ignore into accounts values (1, 0), (2, 0);
  commit`);

createServer(async (request, response) => {
  let db;
  try {
    db = idle.pop() ?? connect();
    db.exec("begin");
    db.prepare("update accounts set balance = balance - 1 where id = 1").run();
    await sleep(10);
    db.prepare("update accounts set balance = balance + 1 where id = 2").run();
    db.prepare("insert into transfers (id) values (?)").run(request.url.slice(1));
    db.exec("commit");
    idle.push(db);
  } catch {
    db?.close();
    response.statusCode = 503;
  }
  response.end();
}).listen(80);
