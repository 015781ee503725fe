/**
 * SCAN and its relatives. The cursor is a hash instead of a position, so that deleting elements during a scan does not
 * skip others. As in Redis, MATCH and TYPE filter a page after it has been chosen, so it may be empty.
 */
import { crc32 } from "node:zlib";
import type { Context, Entry, Plan, Reply, Result } from "./library-types.ts";
import { bulkString } from "./replies.ts";

/** The keys of a database, or the fields or members of a value, by their names in hexadecimal. */
type Elements = ReadonlyMap<string, unknown>;

interface Slot {
  readonly id: string;
  readonly hash: number;
  readonly position: number;
}

const defaultCount = 10;
/** Above this, elements are sorted only when a scan starts. A scan need not return those that are added later. */
const resortedElementsMax = 1_000;
const sortedSlots = new WeakMap<Elements, readonly Slot[]>();

function choosePage(elements: Elements, cursor: number, count: number): { page: Elements; next: number } {
  let slots = sortedSlots.get(elements);
  if (slots === undefined || cursor === 0 || slots.length <= resortedElementsMax) {
    slots = Array.from(elements.keys(), (id, position) => ({ id, position, hash: crc32(id) })).sort(
      (a, b) => a.hash - b.hash,
    );
    sortedSlots.set(elements, slots);
  }
  let start = 0;
  for (let step = 2 ** 30; step >= 1; step /= 2)
    if ((slots[start + step - 1]?.hash ?? cursor) < cursor) start += step;
  let end = start + count;
  while (end < slots.length && slots[end]?.hash === slots[end - 1]?.hash) end += 1;
  const present = slots
    .slice(start, end)
    .filter(({ id }) => elements.has(id))
    .sort((a, b) => a.position - b.position);
  return { page: new Map(present.map(({ id }) => [id, elements.get(id)])), next: slots[end]?.hash ?? 0 };
}

/** Runs the library's command on a view of the database that holds only one page. */
export function scan({ definition, args }: Plan, context: Context): Reply {
  const { db } = context;
  const options = args as { key?: Buffer; cursor: bigint; count?: number };
  const value = options.key && db.keyspace.get(options.key);
  const elements =
    options.key === undefined ? db.keyspace.entries : (value?.fields ?? value?.members ?? new Map());
  const { page, next } = choosePage(elements, Number(options.cursor), options.count ?? defaultCount);
  const view = Object.assign(Object.create(db), {
    entriesSnapshot: () => ([...page.values()] as Entry[]).filter(({ key }) => db.getType(key) !== null),
    keyspace: { get: () => value && { type: value.type, members: page } },
    // This omits the fields that have expired.
    updateHash: (key: Buffer) =>
      db.updateHash(key, (hash) =>
        [...page.keys()].flatMap((id) => hash.getField(Buffer.from(id, "hex")) ?? []),
      ),
  });
  const { value: reply } = definition.execute(
    { ...options, cursor: 0n, count: page.size },
    { ...context, db: view },
  ) as Result;
  return "items" in reply ? { ...reply, items: reply.items.with(0, bulkString(next)) } : reply;
}
