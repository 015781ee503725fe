// The service of the manual's first example: a durable list of numbers, which a host with PEER reads from its peer.
import { fsyncSync, openSync, readdirSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";

const { PEER } = process.env;
const directory = openSync(".", "r");
createServer(async ({ method, url }, response) => {
  if (PEER) return response.end(await (await fetch(`http://${PEER}/`)).text());
  if (method === "GET") return response.end(JSON.stringify(readdirSync(".").map(Number)));
  writeFileSync(`.${url}`, "");
  fsyncSync(directory);
  response.end();
}).listen(80);
