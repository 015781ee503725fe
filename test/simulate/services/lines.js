// Responds to each line with its length. Unless it is fixed, it takes each chunk of the stream for one line.
import { createServer } from "node:net";
import { createInterface } from "node:readline";

createServer((socket) => {
  const respond = (line) => socket.write(`${line.length}\n`);
  if (process.env.FIXED) createInterface(socket).on("line", respond);
  else socket.on("data", (chunk) => respond(String(chunk).trimEnd()));
}).listen(7);
