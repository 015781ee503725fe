// Answers with its start time and pid, and prints a line every 10 ms.
require("node:http")
  .createServer((request, response) => {
    response.end(JSON.stringify({ pid: process.pid, uptime: process.uptime() }));
    if (request.url === "/exit") process.exit(3);
    if (request.url === "/throw") throw new Error("thrown by a handler");
  })
  .listen(80, process.env.ADDRESS);
setInterval(() => console.log("tick"), 10);
if (process.env.GRACEFUL)
  process.on("SIGTERM", () => setTimeout(() => process.exit(console.log("stopped")), 20));
