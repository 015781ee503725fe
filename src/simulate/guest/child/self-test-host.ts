/** The simulated host of the self-test. It responds with the request's path, by way of a file and a timer. */
import { readFile, writeFile } from "node:fs/promises";
import { createServer } from "node:http";

createServer((request, response) => {
  void writeFile("path", request.url ?? "")
    .then(() => readFile("path"))
    .then((path) => setTimeout(() => response.end(path), 60_000));
}).listen(80);
