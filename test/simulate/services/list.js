// The list of ids of the manual's first example, made durable.
import { fsyncSync, openSync, readdirSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";

const directory = openSync(".", "r");
createServer(({ method, url }, response) => {
  response.setHeader("content-type", "application/json");
  if (method === "GET") return response.end(JSON.stringify(readdirSync(".")));
  writeFileSync(`.${url}`, "");
  fsyncSync(directory);
  response.end();
}).listen(80);
