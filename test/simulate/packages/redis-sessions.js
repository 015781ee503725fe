// Conversations of several steps. test/backends verifies that a real server gives the expected result.

export const expected = {
  messages: ["b 1", "b* b 1", "a 2", "b 1", "b* b 1", "a 2"],
  leftAfterScans: [0, 0],
  sparseScans: Array(4).fill({ found: ["7"], hasEmptyPage: true }),
  afterExpiry: { sinceWatch: [null, null, null], beforeWatch: [] },
  afterSort: ["2", "3", "1"],
  deliveries: 2,
  afterGroupDeletion: ["NOGROUP", "NOGROUP"],
  afterInvalidArgument: "1",
  fromLua: ["6963200000503813", "1700000000123"],
  selectInScript: { inScript: "1", afterScript: null, afterError: null, inTransaction: null },
  typesInScript: {
    resp3: ["map", "set", "double", "nil", "ok", "err", "number", "pairs", "set"],
    afterwards: "boolean",
  },
  luaApi: { missing: [], replicates: 1, hasDistinctDraws: true },
};

const luaNames = Object.entries({
  redis: `call pcall error_reply status_reply sha1hex log setresp set_repl replicate_commands breakpoint debug acl_check_cmd
    LOG_DEBUG LOG_VERBOSE LOG_NOTICE LOG_WARNING REPL_ALL REPL_AOF REPL_REPLICA REPL_SLAVE REPL_NONE REDIS_VERSION REDIS_VERSION_NUM`,
  struct: "pack unpack size",
  cjson: "encode decode",
  cmsgpack: "pack unpack",
  bit: "tobit tohex bnot bor band bxor lshift rshift arshift rol ror bswap",
}).flatMap(([library, names]) => names.split(/\s+/).map((name) => `${library}.${name}`));
const findMissing = `local libraries, missing = {redis = redis, struct = struct, cjson = cjson, cmsgpack = cmsgpack, bit = bit}, {}
  for _, path in ipairs(ARGV) do
    local library, name = string.match(path, "(.*)%.(.*)")
    if libraries[library][name] == nil then table.insert(missing, path) end
  end
  return missing`;
const typesInResp3 = `redis.setresp(3)
  redis.call('hset', 'h3', 'f', 1) redis.call('sadd', 's3', 'm') redis.call('zadd', 'z3', 1.5, 'm')
  local function kind(value) return type(value) == 'table' and next(value) or type(value) end
  return {
    kind(redis.call('hgetall', 'h3')), kind(redis.call('smembers', 's3')), kind(redis.call('zscore', 'z3', 'm')),
    kind(redis.call('get', 'none')), kind(redis.call('set', 'k3', 1)), redis.pcall('incr', 'h3').err and 'err',
    kind(redis.call('incr', 'k3')), redis.call('zrange', 'z3', 0, -1, 'withscores')[1][2].double == 1.5 and 'pairs',
    redis.call('smembers', 's3').set.m and redis.call('hgetall', 'h3').map.f and 'set'}`;
const draw = "return math.random(1000000000)";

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

  const names = Array.from({ length: 1_100 }, (_, n) => n);
  const twice = names.flatMap((n) => [n, n]);
  await redis.multi().mset(twice).hset("h", twice).sadd("s", names).zadd("z", twice).exec();
  const sparseScans = [];
  for (const [command, ...key] of [["scan"], ["hscan", "h"], ["sscan", "s"], ["zscan", "z"]]) {
    const pages = await redis[`${command}Stream`](...key, { match: "7", count: 100 }).toArray();
    sparseScans.push({
      found: [...new Set(pages.flat())],
      hasEmptyPage: pages.some(({ length }) => length === 0),
    });
  }

  const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
  const afterExpiry = { sinceWatch: [] };
  // The periodic expiry may remove the key first, but not every time.
  while (afterExpiry.sinceWatch.length < 3) {
    await redis.pipeline().set("lock", 1, "PX", 50).watch("lock").exec();
    await sleep(55);
    afterExpiry.sinceWatch.push(await redis.multi().exec());
  }
  await redis.set("lock", 1, "PX", 1);
  await sleep(5);
  await redis.pipeline().watch("lock").get("lock").exec();
  afterExpiry.beforeWatch = await redis.multi().exec();

  await redis
    .multi()
    .rpush("list", 2, 3, 1)
    .sort("list")
    .sort("list", "alpha", "desc")
    .copy("list", "copy")
    .lpop("copy")
    .exec();
  const afterSort = await redis.lrange("list", 0, -1);

  await redis.multi().xadd("stream", "*", "a", 1).xgroup("create", "stream", "g", 0).exec();
  for (const id of [">", 0]) await redis.xreadgroup("group", "g", "ann", "streams", "stream", id);
  const [[, , , deliveries]] = await redis.xpending("stream", "g", "-", "+", 1);

  const reader = new Redis(address);
  const afterGroupDeletion = [];
  for (const deletion of [
    ["xgroup", "destroy", "stream", "brief"],
    ["del", "stream"],
  ]) {
    await reader.xgroup("create", "stream", "brief", "$");
    const read = reader
      .xreadgroup("group", "brief", "ann", "block", 0, "streams", "stream", ">")
      .catch(({ message }) => message.split(" ")[0]);
    await sleep(50);
    await redis.call(...deletion);
    afterGroupDeletion.push(await read);
  }
  await reader.quit();

  await redis.multi().incrby("a", "many").incr("a").exec();
  await redis.eval(
    "redis.call('mset', 'b', 1700000000123 * 4096 + 5, 'c', string.format('%d', 1700000000123))",
    0,
  );
  const [afterInvalidArgument, ...fromLua] = await redis.mget("a", "b", "c");
  const luaApi = {
    missing: await redis.eval(findMissing, 0, ...luaNames),
    replicates: await redis.eval("redis.set_repl(redis.REPL_ALL) return redis.replicate_commands()", 0),
    hasDistinctDraws: new Set([await redis.eval(draw, 0), await redis.eval(draw, 0)]).size === 2,
  };
  const select = "redis.call('select', 1) redis.call('set', 'elsewhere', 1)";
  const selectInScript = {
    inScript: await redis.eval(`${select} return redis.call('get', 'elsewhere')`, 0),
    afterScript: await redis.get("elsewhere"),
    afterError: await redis.eval(`${select} error('failed')`, 0).catch(() => redis.get("elsewhere")),
    inTransaction: (await redis.multi().eval(select, 0).get("elsewhere").exec())[1][1],
  };
  const typesInScript = {
    resp3: await redis.eval(typesInResp3, 0),
    afterwards: await redis.eval("return type(redis.call('get', 'none'))", 0),
  };
  await redis.quit();
  return {
    typesInScript,
    selectInScript,
    luaApi,
    messages,
    leftAfterScans,
    sparseScans,
    afterExpiry,
    afterSort,
    deliveries,
    afterGroupDeletion,
    afterInvalidArgument,
    fromLua,
  };
}
