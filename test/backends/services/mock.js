// Simulates a third party or a collector: it accepts every request.
import * as http from "node:http";
import * as https from "node:https";

const answer = (request, response) =>
  request.resume().on("end", () => response.setHeader("content-type", "application/json").end('{"id":"ok"}'));
http.createServer(answer).listen(8080);
https.createServer({ key: "placeholder", cert: "placeholder" }, answer).listen(8443);
