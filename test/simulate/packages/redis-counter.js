// Records each request once, and counts it with an optimistic transaction. A consumer moves the records to another list.
import { createServer } from "node:http";
import { Redis } from "ioredis";

const connect = (options) => new Redis({ host: "cache", ...options }).on("error", () => {});

createServer(async (request, response) => {
  // A new connection would not have the WATCH.
  const redis = connect({ retryStrategy: null });
  try {
    await redis.watch("count");
    const count = Number(await redis.get("count"));
    const replies = await redis
      .multi()
      .set("count", count + 1)
      .rpush("new", request.url.slice(1))
      .set(`recent${count}`, 1, "PX", 200)
      .randomkey()
      .eval("return {math.random(1e6), tostring(os.clock()), redis.call('time')}", 0)
      .exec();
    response.writeHead(replies === null ? 409 : 200).end(JSON.stringify(replies));
  } catch {
    response.writeHead(503).end();
  }
  redis.disconnect();
}).listen(80);

const consumer = connect({ maxRetriesPerRequest: null });
for (;;) await consumer.brpoplpush("new", "done", 0.5);
