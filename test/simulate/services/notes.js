// A list of numbers, one file each. Unless it is fixed, it syncs each file but not the directory.
import { open, readdir, writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import { json } from "node:stream/consumers";

const directory = await open(".");
createServer(async (request, response) => {
  if (request.method === "GET") return response.end(JSON.stringify((await readdir(".")).map(Number)));
  const { n } = await json(request).catch(() => ({}));
  if (n === undefined) return;
  await writeFile(String(n), "note", { flush: true });
  if (process.env.FIXED) await directory.sync();
  response.end();
}).listen(80);
