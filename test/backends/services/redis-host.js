// A stand-in for Redis, with Lua in WebAssembly. It keeps nothing on disk.
import { connect, createServer } from "node:net";
import { createRedisServer } from "js-redis-server";

await createRedisServer({ port: 6380 });
// The package has no option for the address, so its port is forwarded.
createServer((socket) => {
  const server = connect(6380, "127.0.0.1");
  for (const [from, to] of [
    [socket, server],
    [server, socket],
  ])
    from
      .on("error", () => {})
      .on("close", () => to.destroy())
      .pipe(to);
}).listen(6379);
