/** The service that the benchmark runs, simulated and for real. Arguments: port, address. */
import { createServer } from "node:http";

createServer((request, response) => {
  response.setHeader("content-type", "application/json");
  response.end(JSON.stringify({ path: request.url }));
}).listen(Number(process.argv[2]), process.argv[3]);
