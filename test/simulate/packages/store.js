// A list of numbers in the store that the first argument names.
import { existsSync, readFileSync } from "node:fs";
import { createServer } from "node:http";
import { json } from "node:stream/consumers";

const stores = {
  async nedb() {
    const { default: Datastore } = await import("@seald-io/nedb");
    const db = new Datastore({ filename: "numbers.db" });
    await db.loadDatabaseAsync();
    db.setAutocompactionInterval(5_000);
    return { add: (n) => db.insertAsync({ n }), all: async () => (await db.findAsync({})).map(({ n }) => n) };
  },
  async lowdb() {
    const { JSONFilePreset } = await import("lowdb/node");
    const db = await JSONFilePreset("numbers.json", []);
    return { add: (n) => db.update((all) => all.push(n)), all: () => db.data };
  },
  async "write-file-atomic"() {
    const { default: write } = await import("write-file-atomic");
    const all = existsSync("numbers.json") ? JSON.parse(readFileSync("numbers.json", "utf8")) : [];
    return { add: (n) => write("numbers.json", JSON.stringify(all.push(n) && all)), all: () => all };
  },
};

const store = await stores[process.argv[2]]();
createServer(async (request, response) => {
  try {
    if (request.method === "POST") await store.add((await json(request)).n);
    response.end(JSON.stringify(request.method === "GET" ? await store.all() : true));
  } catch {
    response.writeHead(500).end();
  }
}).listen(80);
