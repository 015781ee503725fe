/** Where js-redis-server differs from Redis 8. `test/backends/redis.test.ts` compares the two. */
import type { Context, Reply } from "./library-types.ts";
import { bulkString, plainReply } from "./replies.ts";

export type Correction = (reply: Reply, args: readonly Buffer[], context: Context) => Reply;

const storingCommands = ["sunion", "sinter", "sdiff", "zunion", "zinter", "zdiff", "zrange"].map(
  (name) => `${name}store`,
);
const scratchKey: Buffer = Buffer.from("\0quorumlog");
const nullArray: Reply = { kind: "null-array" };

function isNull(reply: Reply | undefined): boolean {
  return reply?.kind === "null" || (reply?.kind === "bulk-string" && reply.value === null);
}

function run(context: Context, name: string, ...args: Buffer[]): Reply {
  return context.executor.executePlanSync(context.executor.plan(name, args), context).value;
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

/** The streams in the arguments of XREADGROUP. */
export function groupReads(args: readonly Buffer[]): { key: Buffer; id: string }[] {
  const words = args.slice(args.findIndex((word, at) => at > 2 && /^streams$/i.test(`${word}`)) + 1);
  const ids = words.splice(words.length / 2);
  return words.map((key, index) => ({ key, id: `${ids[index]}` }));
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
    for (const [key, entries] of "entries" in reply ? reply.entries : []) {
      const read = groupReads(args).find((stream) => `${stream.key}` === plainReply(key));
      if (read === undefined || read.id === ">") continue;
      const ids = (plainReply(entries) as [string, unknown][]).flatMap(([id, fields]) =>
        fields ? [Buffer.from(id)] : [],
      );
      if (ids.length > 0) run(context, "xclaim", read.key, ...args.slice(1, 3), Buffer.from("0"), ...ids);
    }
    return withNullArrays(reply);
  },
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
