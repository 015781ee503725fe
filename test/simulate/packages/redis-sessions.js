// Conversations of several steps. test/backends verifies that a real server gives the expected result.

export const expected = {
  messages: ["b 1", "b* b 1", "a 2", "b 1", "b* b 1", "a 2"],
  leftAfterScans: [0, 0],
  deliveries: 2,
  afterInvalidArgument: "1",
  fromLua: ["6963200000503813", "1700000000123"],
};

export default async function client({ data: address }, ioredis = import("ioredis")) {
  const { Redis } = await ioredis;
  const [redis, ...subscribers] = [3, 2, 3].map((protocol) => new Redis(address, { protocol }));
  const messages = [];
  for (const subscriber of subscribers) {
    for (const event of ["message", "pmessage"])
      subscriber.on(event, (...words) => messages.push(words.join(" ")));
    await subscriber.subscribe("a", "b");
    await subscriber.psubscribe("b*", "c*");
    await redis.multi().publish("b", 1).eval("redis.call('publish', 'a', 2)", 0).exec();
    await subscriber.unsubscribe("a", "b");
    await subscriber.quit();
  }

  const pairs = Array.from({ length: 100 }, (_, n) => [`key${n}`, n]).flat();
  await redis.multi().mset(pairs).hset("hash", pairs).exec();
  for await (const keys of redis.scanStream({ match: "key*", count: 7 })) await redis.del("none", ...keys);
  for await (const page of redis.hscanStream("hash")) await redis.hdel("hash", "none", ...page);
  const leftAfterScans = [(await redis.keys("key*")).length, await redis.hlen("hash")];

  await redis.multi().xadd("stream", "*", "a", 1).xgroup("create", "stream", "g", 0).exec();
  for (const id of [">", 0]) await redis.xreadgroup("group", "g", "ann", "streams", "stream", id);
  const [[, , , deliveries]] = await redis.xpending("stream", "g", "-", "+", 1);

  await redis.multi().incrby("a", "many").incr("a").exec();
  await redis.eval(
    "redis.call('mset', 'b', 1700000000123 * 4096 + 5, 'c', string.format('%d', 1700000000123))",
    0,
  );
  const [afterInvalidArgument, ...fromLua] = await redis.mget("a", "b", "c");
  await redis.quit();
  return { messages, leftAfterScans, deliveries, afterInvalidArgument, fromLua };
}
