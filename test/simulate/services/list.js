// The service of the manual's first example: a durable list of names, which a host with PEER reads from its peer.
import { fsyncSync, openSync, readdirSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";

const { PEER } = process.env;
const directory = openSync(".", "r");
createServer(async ({ method, url }, response) => {
  response.setHeader("content-type", "application/json");
  if (PEER) return response.end(await (await fetch(`http://${PEER}/`)).text());
  if (method === "GET") return response.end(JSON.stringify(readdirSync(".")));
  writeFileSync(`.${url}`, "");
  fsyncSync(directory);
  response.end();
}).listen(80);
