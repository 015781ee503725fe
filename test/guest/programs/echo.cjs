require("node:http")
  .createServer((request, response) => request.pipe(response))
  .listen(80);
require("node:net")
  .createServer((socket) => socket.on("error", () => {}).pipe(socket))
  .listen(7);
