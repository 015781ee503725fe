/** The simulated host of the self-test. It responds with the request's path, after a timer. */
import { createServer } from "node:http";

createServer((request, response) => {
  setTimeout(() => response.end(request.url), 60_000);
}).listen(80);
