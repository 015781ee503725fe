/** The keys of a Redis host, as rows of one table for each pattern of key. */
// biome-ignore-all lint/correctness/useYield: This store answers without waiting.
import { deserialize, serialize } from "node:v8";
import type { Entry, Keyspace, Mutation } from "../../databases/redis/library-types.ts";
import { keyPattern } from "../names.ts";
import type { Postponement } from "../postponement.ts";
import type { Task } from "../task.ts";
import { type RedisCommands, RedisFootprints } from "./redis-footprints.ts";
import type { Changes, Footprint, Item, Row, Store } from "./store.ts";

/** Direct access to a server's data. */
export interface RedisData extends RedisCommands {
  readonly keyspaces: readonly Keyspace[];
  nowMs(): number;
  onChange(listener: (database: number, event: Mutation) => void): void;
}

interface StoredKey extends Item {
  readonly slot: Slot;
  readonly value: Buffer;
  /** As it was when the key was read. */
  readonly ttlMs: number | undefined;
}

/** The number of the database, and the key in hexadecimal. */
type Slot = `${number} ${string}`;

type Bytes = Uint8Array;
type Value =
  | { type: "string"; value: Bytes }
  | { type: "hash"; fields: Map<string, { field: Bytes; value: Bytes }> }
  | { type: "list"; values: Bytes[] }
  | { type: "set"; members: Map<string, Bytes> }
  | { type: "zset"; members: Map<string, { member: Bytes; score: number }> }
  | { type: "stream"; entries: { fields: Bytes[] }[] };

export class RedisStore implements Store<StoredKey> {
  readonly kind = "redis";
  readonly target: string;
  private readonly data: RedisData;
  private readonly footprints: RedisFootprints;
  /** The keys as `takeChanges` has reported them. Expiry is not a change, so an expired key stays. */
  private readonly known = new Map<Slot, StoredKey>();
  private readonly changed = new Set<Slot>();
  /** The keys that have changed or expired since `watch`. `apply` starts their time to live again. */
  private readonly aging = new Set<Slot>();
  private isWatching = false;

  constructor(target: string, data: RedisData) {
    this.target = target;
    this.data = data;
    this.footprints = new RedisFootprints(data, (key) => this.tableOf(key));
  }

  *watch(): Task {
    if (this.isWatching) return;
    this.isWatching = true;
    for (const [database, { keyspace }] of this.data.keyspaces.entries())
      for (const [key, entry] of keyspace.entries) this.remember(`${database} ${key}`, entry);
    this.data.onChange((database, { type, key }) => {
      const slots: Slot[] =
        key === undefined ? [...this.known.keys()] : [`${database} ${key.toString("hex")}`];
      for (const slot of slots) {
        this.aging.add(slot);
        if (type !== "evict") this.changed.add(slot);
      }
    });
  }

  *takeChanges(): Task<Changes<StoredKey>> {
    const [removed, added]: [StoredKey[], StoredKey[]] = [[], []];
    for (const slot of this.changed) {
      const [before, entry] = [this.known.get(slot), this.entryOf(slot)];
      if (before !== undefined) removed.push(before);
      if (entry === undefined) this.known.delete(slot);
      else added.push(this.remember(slot, entry));
    }
    this.changed.clear();
    return { removed, added };
  }

  *apply({ removed, added }: Changes<StoredKey>): Task {
    for (const { slot } of removed) {
      const [keyspace, key] = this.locate(slot);
      keyspace.delete(key);
      this.known.delete(slot);
    }
    for (const stored of added) this.known.set(stored.slot, stored);
    const expiring = [...this.aging]
      .flatMap((slot) => this.known.get(slot) ?? [])
      .filter(({ ttlMs }) => ttlMs);
    for (const { slot, value, ttlMs } of new Set([...added, ...expiring])) {
      const [keyspace, key] = this.locate(slot);
      keyspace.set(
        key,
        deserialize(value),
        ttlMs === undefined ? {} : { expiresAt: this.data.nowMs() + ttlMs },
      );
    }
    this.changed.clear();
  }

  postponed(stored: StoredKey, postponement: Postponement): StoredKey {
    const value: Value = deserialize(stored.value);
    if (value.type !== "zset") return stored;
    const due = [...value.members.values()].filter(({ score }) => postponement.inNumber(score) !== score);
    for (const member of due) member.score = postponement.inNumber(member.score);
    return due.length === 0 ? stored : this.storedKey(stored.slot, serialize(value), stored.ttlMs);
  }

  *rowsIn(tables: RegExp): Task<Row[]> {
    const keys = this.known.values().filter(({ slot }) => tables.test(this.tableOf(this.locate(slot)[1])));
    return keys.flatMap((key) => key.rows()).toArray();
  }

  /** The time to live of each key that has been written since `takeChanges`, by table. */
  newExpiries(): { readonly table: string; readonly ttlMs: number }[] {
    return [...this.changed].flatMap((slot) => {
      const { key, expiresAt } = this.entryOf(slot) ?? {};
      return expiresAt === undefined
        ? []
        : [{ table: this.tableOf(key), ttlMs: expiresAt - this.data.nowMs() }];
    });
  }

  footprint(text: string, values: readonly unknown[]): Footprint {
    return this.footprints.of(text.replace(/ .*/s, ""), values as readonly Buffer[]);
  }

  private tableOf(key: unknown): string {
    return `${this.target}:${keyPattern(String(key))}`;
  }

  private locate(slot: Slot): [Keyspace, Buffer] {
    const [database, key = ""] = slot.split(" ");
    return [this.data.keyspaces[Number(database)] as Keyspace, Buffer.from(key, "hex")];
  }

  private entryOf(slot: Slot): Entry | undefined {
    const [{ keyspace }, key] = this.locate(slot);
    return keyspace.entries.get(key.toString("hex"));
  }

  private remember(slot: Slot, { value, expiresAt }: Entry): StoredKey {
    const ttlMs = expiresAt === undefined ? undefined : Math.max(1, expiresAt - this.data.nowMs());
    const stored = this.storedKey(slot, serialize(value), ttlMs);
    this.known.set(slot, stored);
    return stored;
  }

  private storedKey(slot: Slot, bytes: Buffer, ttlMs: number | undefined): StoredKey {
    const [, key] = this.locate(slot);
    const expires = ttlMs !== undefined;
    return {
      id: `${slot} ${expires} ${bytes.toString("latin1")}`,
      slot,
      value: bytes,
      ttlMs,
      rows: (): Row[] =>
        elementsOf(deserialize(bytes)).map((element) => ({
          table: this.tableOf(key),
          cells: { key: String(key), ...element },
          expires,
        })),
    };
  }
}

/** The order of a list or a stream is left out: concurrent requests may append in any order. */
function elementsOf(value: Value): object[] {
  const text = (bytes: Bytes | undefined): string => Buffer.from(bytes ?? []).toString();
  switch (value.type) {
    case "string":
      return [{ value: text(value.value) }];
    case "hash":
      return [
        Object.fromEntries(
          [...value.fields.values()].map((one) => [`[${text(one.field)}]`, text(one.value)]),
        ),
      ];
    case "list":
      return value.values.map((item) => ({ item: text(item) }));
    case "set":
      return [...value.members.values()].map((member) => ({ member: text(member) }));
    case "zset":
      return [...value.members.values()].map(({ member, score }) => ({ member: text(member), score }));
    case "stream":
      return value.entries.map(({ fields }) => ({
        entry: Object.fromEntries(
          fields.flatMap((name, i) => (i % 2 ? [] : [[text(name), text(fields[i + 1])]])),
        ),
      }));
  }
}
