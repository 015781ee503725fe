// Counts its turns on the one object that all simulated processes share.
import { stat } from "node:fs/promises";
import { createServer } from "node:http";

createServer((_, response) => response.end()).listen(80);
setInterval(() => Buffer.prototype.turns++, 1);
for (;;) {
  await stat(".");
  Buffer.prototype.turns++;
}
