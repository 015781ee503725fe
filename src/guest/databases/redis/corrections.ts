/** Where js-redis-server differs from Redis 8. `test/backends/redis.test.ts` compares the two. */
import { crc32 } from "node:zlib";
import type { Context, Reply } from "./library-types.ts";
import { plainReply } from "./replies.ts";

type Correction = (reply: Reply, args: readonly Buffer[], context: Context) => Reply;

const storingCommands = ["sunion", "sinter", "sdiff", "zunion", "zinter", "zdiff", "zrange"].map(
  (name) => `${name}store`,
);
const scratchKey: Buffer = Buffer.from("\0quorumlog");
const unlimited: Buffer = Buffer.from(`${Number.MAX_SAFE_INTEGER}`);
const defaultScanCount = 10;
const nullArray: Reply = { kind: "null-array" };

function isNull(reply: Reply | undefined): boolean {
  return reply?.kind === "null" || (reply?.kind === "bulk-string" && reply.value === null);
}

function bulkString(value: string | number): Reply {
  return { kind: "bulk-string", value: Buffer.from(`${value}`) };
}

function run(context: Context, name: string, ...args: Buffer[]): Reply {
  return context.executor.executePlanSync(context.executor.plan(name, args), context).value;
}

function elements(reply: Reply | undefined): readonly Reply[] {
  return reply !== undefined && "items" in reply ? reply.items : [];
}

/** The cursor is a hash instead of a position, so that deleting elements during a scan does not skip others. */
function scanningByHash(command: string): Correction {
  return (reply, args, context) => {
    if (reply.kind === "error" || args.includes(unlimited)) return reply;
    const cursorAt = command === "scan" ? 0 : 1;
    const options = args.slice(cursorAt + 1).map((word) => `${word}`.toLowerCase());
    let width = command === "hscan" || command === "zscan" ? 2 : 1;
    let count = defaultScanCount;
    for (let name = options.shift(); name !== undefined; name = options.shift()) {
      if (name === "novalues") width = 1;
      else if (name === "count") count = Number(options.shift());
      else options.shift();
    }
    const whole = run(
      context,
      command,
      ...args.with(cursorAt, Buffer.from("0")),
      Buffer.from("count"),
      unlimited,
    );
    const remaining = elements(elements(whole)[1])
      .flatMap((name, at, all) =>
        at % width === 0 ? [{ hash: crc32(`${plainReply(name)}`), items: all.slice(at, at + width) }] : [],
      )
      .filter(({ hash }) => hash >= Number(args[cursorAt]));
    const lastHash =
      remaining.map(({ hash }) => hash).sort((a, b) => a - b)[count - 1] ?? Number.POSITIVE_INFINITY;
    const page = remaining.filter(({ hash }) => hash <= lastHash);
    const cursor = bulkString(page.length < remaining.length ? lastHash + 1 : 0);
    return { kind: "array", items: [cursor, { kind: "array", items: page.flatMap(({ items }) => items) }] };
  };
}

/** The destination loses its time to live, and may have any type. */
function replacingDestination(command: string): Correction {
  return (reply, [destination = scratchKey, ...rest], context) => {
    if (reply.kind !== "error") context.db.persist(destination);
    if (reply.kind !== "error" || destination === scratchKey) return reply;
    const retried = run(context, command, scratchKey, ...rest);
    if (retried.kind === "error") return retried;
    run(context, "del", destination);
    run(context, "rename", scratchKey, destination);
    return retried;
  };
}

const asSet: Correction = (reply) => (reply.kind === "array" ? { ...reply, kind: "set" } : reply);

function withNullArrays(reply: Reply): Reply {
  if ("items" in reply) return { ...reply, items: reply.items.map(withNullArrays) };
  if ("entries" in reply)
    return { ...reply, entries: reply.entries.map(([key, value]) => [key, withNullArrays(value)]) };
  return isNull(reply) ? nullArray : reply;
}

export const corrections: Readonly<Record<string, Correction>> = {
  smembers: asSet,
  sinter: asSet,
  sunion: asSet,
  sdiff: asSet,
  spop: asSet,
  xread: withNullArrays,
  // Reading a pending entry again counts as a delivery, as claiming it does.
  xreadgroup(reply, args, context) {
    const streamsAt = args.findIndex((word, at) => at > 2 && /^streams$/i.test(`${word}`));
    const streams = args.slice(streamsAt + 1).map(String);
    for (const [key, entries] of "entries" in reply ? reply.entries : []) {
      const index = streams.indexOf(`${plainReply(key)}`);
      if (streams[index + streams.length / 2] === ">") continue;
      const ids = (plainReply(entries) as [string, unknown][]).flatMap(([id, fields]) =>
        fields ? [Buffer.from(id)] : [],
      );
      if (ids.length > 0)
        run(
          context,
          "xclaim",
          args[streamsAt + 1 + index] as Buffer,
          ...args.slice(1, 3),
          Buffer.from("0"),
          ...ids,
        );
    }
    return withNullArrays(reply);
  },
  ...Object.fromEntries(["scan", "hscan", "sscan", "zscan"].map((name) => [name, scanningByHash(name)])),
  blmove: (reply, _, { transactionReplay }) => (isNull(reply) && !transactionReplay ? nullArray : reply),
  xack: (reply) =>
    reply.kind === "error" && reply.code === "NOGROUP" ? { kind: "integer", value: 0 } : reply,
  ...Object.fromEntries(storingCommands.map((name) => [name, replacingDestination(name)])),
  xpending(reply, args) {
    if (reply.kind !== "array" || args.length > 2) return reply;
    const [, , , consumers] = plainReply(reply) as [number, string, string, [name: string, count: number][]];
    const items = consumers
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map((consumer): Reply => ({ kind: "array", items: consumer.map(bulkString) }));
    return {
      ...reply,
      items: reply.items.with(3, items.length === 0 ? nullArray : { kind: "array", items }),
    };
  },
  // An end before the start of the string counts as its first byte.
  getrange(reply, [key, ...range], { db }) {
    const text = key && db.getString(key);
    const [start = 0, end = 0] = range.map(Number);
    const isFirstByte = reply.kind !== "error" && text && end < -text.length && (start === 0 || start <= end);
    return isFirstByte ? { kind: "bulk-string", value: text.subarray(0, 1) } : reply;
  },
};
