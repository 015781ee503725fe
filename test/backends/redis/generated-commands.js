// Sends random commands on three connections, and lists each with its reply. It runs both really and simulated.
import { connect } from "node:net";

/** A word in capitals stands for one of these. An underscore separates arguments. */
const words = {
  STR: "s1 s2",
  HASH: "h1 h2",
  LIST: "l1 l2",
  SET: "t1 t2",
  ZSET: "z1 z2",
  STREAM: "x1",
  KEY: "s1 s2 h1 l1 t1 z1 x1 missing",
  VALUE: "a b c é 1 7 -3 2.5",
  INDEX: "0 0 1 2 -1 -1 -2 9",
  COUNT: "1 2 5",
  SCORE: "0 1 2 2.5 -1 1700000000000 inf",
  BOUND: "-inf +inf 0 1 (1 2.5",
  SIDE: "left right",
  TIME: "4000000000 4100000000 1",
  ID: "1-1 1-2 2-0 3-0 4-1",
  NAME: "ann bob",
};
/** `a|b` is a choice, and an empty choice is omitted. Sums stay exact in binary, since Redis adds with 80 bits. */
const templates = {
  STR: `set STR VALUE |nx|xx |get |exat_TIME|keepttl, get STR, getdel STR, getset STR VALUE, getex STR persist|exat_TIME,
    setnx STR VALUE, mset|msetnx STR VALUE STR VALUE, mget STR KEY, incr|decr|strlen STR, incrby|decrby STR INDEX,
    incrbyfloat number|h1 0.5, append STR VALUE, getrange STR INDEX INDEX, setrange STR COUNT VALUE, setbit STR COUNT 0|1,
    getbit STR COUNT, bitcount STR, set STR VALUE px 0|-1`,
  HASH: `hset|hmset HASH VALUE VALUE VALUE VALUE, hsetnx HASH VALUE VALUE, hget|hdel|hexists|hstrlen HASH VALUE,
    hscan HASH 0 |match_? |novalues, hmget HASH VALUE VALUE, hgetall|hkeys|hvals|hlen HASH, hincrby HASH VALUE INDEX, hincrbyfloat HASH VALUE 0.5`,
  LIST: `lpush|rpush LIST VALUE VALUE, lpush|rpush|lpushx|rpushx LIST VALUE, lpop|rpop LIST |COUNT, llen LIST,
    lrange|ltrim LIST INDEX INDEX, lindex LIST INDEX, lset|lrem LIST INDEX VALUE, lpos LIST VALUE |count_COUNT,
    linsert LIST before|after VALUE VALUE, rpoplpush LIST LIST, lmove LIST LIST SIDE SIDE, lmpop 2 LIST LIST SIDE,
    blpop|brpop LIST LIST 0.001, brpoplpush LIST LIST 0.001, blmove LIST LIST SIDE SIDE 0.001`,
  SET: `sadd SET VALUE VALUE, sadd|srem|sismember SET VALUE, smembers|scard SET, smismember SET VALUE VALUE,
    smove SET SET VALUE, sinter|sunion|sdiff SET SET, sinterstore|sunionstore|sdiffstore SET SET SET, spop SET 99`,
  ZSET: `zadd ZSET SCORE VALUE SCORE VALUE, zadd ZSET |nx|xx|gt|lt |ch|incr SCORE VALUE, zincrby ZSET SCORE VALUE,
    zrem|zscore|zrank|zrevrank|zmscore ZSET VALUE, zcard ZSET, zcount|zremrangebyscore ZSET BOUND BOUND,
    zrange|zrevrange ZSET INDEX INDEX |withscores, zremrangebyrank ZSET INDEX INDEX, zpopmin|zpopmax ZSET |COUNT,
    zrangebyscore|zrevrangebyscore ZSET BOUND BOUND |withscores |limit_0_COUNT, zrange ZSET BOUND BOUND byscore |rev,
    zunionstore|zinterstore|zdiffstore ZSET 2 ZSET ZSET, zrangestore ZSET ZSET INDEX INDEX,
    bzpopmin|bzpopmax ZSET 0.001`,
  STREAM: `xadd STREAM |maxlen_COUNT ID VALUE VALUE, xadd STREAM 4-* VALUE VALUE, xlen STREAM, xdel STREAM ID,
    xrange STREAM -|ID +|ID |count_COUNT, xrevrange STREAM + -, xtrim STREAM maxlen_COUNT|minid_ID,
    xread |count_COUNT streams STREAM 0|ID, xgroup create STREAM g 0|$ |mkstream, xack STREAM g ID, xpending STREAM g,
    xreadgroup group g NAME |count_COUNT streams STREAM >|>|0, xclaim STREAM g NAME 0 ID, xautoclaim STREAM g NAME 0 0`,
};
const common = `del|unlink|exists KEY KEY, type|expiretime|persist KEY, expiretime KEY, expireat KEY TIME |nx|xx|gt|lt,
  rename|renamenx|copy KEY KEY, keys *|?1, dbsize, echo VALUE, publish news VALUE, unknown, get, watch KEY, unwatch,
  multi, multi, exec, discard`;
/** Lua's conversions and libraries, on which job queues rely. */
const scripts = [
  "return {1.9, -1.9, true, false, ARGV[1], {ok = 'fine'}, nil, 2}",
  "redis.call('zadd', 'z1', 1700000000123 * 4096 + 5, ARGV[1]) return redis.call('zscore', 'z1', ARGV[1])",
  "return redis.call('rpush', 'l1', 1/3, 2^53, 1700000000123, 7) and redis.call('lrange', 'l1', -4, -1)",
  "return {tostring(1700000000123), string.format('%d', 1700000000123), 1700000000123, bit.band(7, 12)}",
  "return cjson.encode(cjson.decode(cjson.encode({ARGV[1], 1.5, {}, {at = 1700000000123}, cjson.null})))",
  "return {cmsgpack.unpack(cmsgpack.pack({ARGV[1], 1700000000123, -2^40})), redis.sha1hex(ARGV[1])}",
  "redis.call('set', 's1', ARGV[1]) return redis.error_reply('MINE failed')",
  "return {type(redis.call('get', 'missing')), #redis.call('time'), tonumber(ARGV[1])}",
  "return undefined_name",
  "#!lua\nreturn redis.call('exists', 's1')",
];
const unordered = /^(keys|smembers|sinter|sunion|sdiff|spop)$/;
const commandsPerRound = 50;

/** @returns a reply with the markers of its types, and the text after it; or nothing if it is incomplete. */
function parse(text) {
  const [header, type, line] = /^(.)([^\r]*)\r\n/.exec(text) ?? [];
  if (header === undefined) return undefined;
  let rest = text.slice(header.length);
  const size = Number(line);
  if ("$=".includes(type) && size >= 0)
    return rest.length < size + 2 ? undefined : [type + rest.slice(0, size), rest.slice(size + 2)];
  // Of an error, only the code is compared.
  if (!"*%~".includes(type) || size < 0) return [type + line.split(" ")[0], rest];
  const items = [type];
  while (items.length <= size * (type === "%" ? 2 : 1)) {
    const item = parse(rest);
    if (item === undefined) return undefined;
    items.push(item[0]);
    rest = item[1];
  }
  return [items, rest];
}

function open(address) {
  const socket = connect(address).setEncoding("latin1");
  const chunks = socket[Symbol.asyncIterator]();
  async function send(args) {
    socket.write(
      `*${args.length}\r\n${args.map((arg) => `$${Buffer.byteLength(arg)}\r\n${arg}\r\n`).join("")}`,
    );
    let text = "";
    while (!parse(text)) {
      const { value, done } = await chunks.next();
      if (done) throw new Error(`the connection closed after ${args}`);
      text += value;
    }
    return parse(text)[0];
  }
  return { socket, send, isInTransaction: false };
}

export default async function client({ data: { address, firstRound, rounds } }) {
  let state;
  const pick = (choices) => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    return choices[Math.floor((state / 2 ** 32) * choices.length)];
  };
  const oneIn = (count) => pick([true, ...Array(count - 1)]);
  const expand = (template, type) =>
    template
      .split(" ")
      .flatMap((choice) => pick(choice.split("|")).split("_"))
      .filter(Boolean)
      .map((word) => {
        if (word === "KEY" && oneIn(2)) word = type;
        else if (word in templates && oneIn(15)) word = "KEY";
        return word in words ? pick(words[word].split(" ")) : word;
      });
  const results = [];
  for (let round = firstRound; round < firstRound + rounds; round++) {
    state = Math.imul(round, 0x9e3779b1);
    const connections = [open(address), open(address), open(address)];
    await connections[0].send(["flushall"]);
    await connections[2].send(["hello", "3"]);
    const types = Object.keys(templates);
    const mainType = pick(types);
    const lines = [];
    while (lines.length < commandsPerRound) {
      const connection = pick(connections);
      const type = oneIn(5) ? pick(types) : mainType;
      let args = expand(pick((oneIn(4) ? common : templates[type]).split(/,\s+/)), type);
      if (oneIn(30)) args = ["eval", pick(scripts), "0", ...expand("VALUE")];
      if (connection.isInTransaction && (oneIn(3) || unordered.test(args[0]))) args = ["exec"];
      const [name] = args;
      if (oneIn(6) && !name.startsWith("b"))
        args = ["eval", `return redis.${pick(["call", "pcall"])}(unpack(ARGV))`, "0", ...args];
      const reply = await connection.send(args);
      if (/^(multi|exec|discard)$/.test(args[0])) connection.isInTransaction = name === "multi";
      if (unordered.test(name)) reply.sort?.();
      lines.push(`${connections.indexOf(connection)}: ${args.join(" ")} => ${JSON.stringify(reply)}`);
    }
    for (const { socket } of connections) socket.destroy();
    results.push(lines);
  }
  return results;
}
