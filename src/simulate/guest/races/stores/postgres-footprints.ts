/** Follows the names in a statement through the catalog: views, partitions, routines, triggers, rules and keys. */
import { tokenize } from "../../databases/postgres/sql/tokens.ts";
import type { Catalog, Reaction, Relation, Routine } from "./postgres-catalog.ts";
import {
  type Name,
  nameAt,
  type References,
  type RelationUse,
  referencesOfCode,
  referencesOfStatement,
  statementsOf,
} from "./postgres-references.ts";
import { cachedStatementsMax, controlOf, shapeOf } from "./sql-shape.ts";
import type { Footprint } from "./store.ts";

const advisoryLocks = "advisory locks";
/** The built-in functions that take a query or a table as a value. */
const runsQuery = /^((query|table|cursor|schema|database)_to_xml\w*|ts_stat|ts_rewrite)$/;
/** The recorder reports these in place of statements. */
const sessionEvent = /^\((connect|end of session)\)$/;
/** In a definition, these precede the name of what is defined, or of the table to which it is attached. */
const precedesDefined = /^(function|procedure|aggregate|view|table|exists|on|to|references)$/;

interface Found {
  readonly reads: Set<string>;
  readonly writes: Set<string>;
  readonly locks: Set<string>;
  unknown: Footprint["unknown"];
  /** Routines and triggers may be recursive. */
  readonly visited: Set<Routine | string>;
}

export class PostgresFootprints {
  private readonly relationsById: ReadonlyMap<string, Relation>;
  private readonly relations: ReadonlyMap<string, Relation[]>;
  private readonly routines: ReadonlyMap<string, Routine[]>;
  private readonly reactions: ReadonlyMap<string | null, Reaction[]>;
  private readonly nameOf: (table: string) => string;
  /** The names that statements have defined since the catalog was read. It says nothing reliable about them. */
  private readonly redefined = new Set<string>();
  private readonly parsed = new Map<string, References>();
  private readonly cache = new Map<string, Footprint>();

  constructor({ relations, routines, reactions }: Catalog, nameOf: (table: string) => string) {
    this.relationsById = new Map(relations.map((relation) => [relation.id, relation]));
    this.relations = Map.groupBy(relations, ({ name }) => name.toLowerCase());
    this.routines = Map.groupBy(routines, ({ name }) => name.toLowerCase());
    this.reactions = Map.groupBy(reactions, ({ relation }) => relation);
    this.nameOf = nameOf;
  }

  of(sql: string): Footprint {
    if (this.cache.size >= cachedStatementsMax) this.cache.clear();
    const footprint = this.cache.get(sql) ?? this.analyze(sql);
    this.cache.set(sql, footprint);
    return footprint;
  }

  private analyze(sql: string): Footprint {
    const found: Found = {
      reads: new Set(),
      writes: new Set(),
      locks: new Set(),
      unknown: undefined,
      visited: new Set(),
    };
    for (const words of sessionEvent.test(sql) ? [] : statementsOf(sql)) {
      if (this.createsExistingTable(words)) continue;
      if (words[0] === "create" || words[0] === "alter") this.noteDefinitions(words);
      const references = referencesOfStatement(words);
      // A cursor continues a query that another statement has named.
      if (words[0] === "fetch" || words[0] === "move") found.unknown ??= "reads";
      else this.follow(references, found);
      if (references.relations.length + references.calls.length > 0 || words[0] === "select")
        for (const { code } of this.reactions.get(null) ?? []) this.follow(this.parse(code), found);
    }
    const { reads, writes, locks, unknown } = found;
    const shape = shapeOf(Array.from(tokenize(sql), ({ text }) => text));
    const usesRows = reads.size + writes.size + locks.size > 0 || unknown !== undefined;
    const control = usesRows ? undefined : controlOf(shape);
    return { shape, reads: [...reads], writes: [...writes], locks: [...locks], unknown, control };
  }

  /** Some services send this before each query. */
  private createsExistingTable(words: readonly string[]): boolean {
    const name = words.slice(0, 5).join(" ") === "create table if not exists" ? nameAt(words, 5) : undefined;
    return name !== undefined && named(this.relations, name).length > 0;
  }

  private noteDefinitions(words: readonly string[]): void {
    // An index adds no code to its table.
    if (words.slice(1, 3).includes("index")) return;
    for (const [at, word] of words.entries()) {
      const name = precedesDefined.test(word)
        ? nameAt(words, at + (words[at + 1] === "only" ? 2 : 1))
        : undefined;
      if (name !== undefined) this.redefined.add(name.name);
    }
    this.cache.clear();
  }

  /** @param opaque what it may do to tables that it does not name. */
  private follow(references: References, found: Found, opaque: Footprint["unknown"] = "writes"): void {
    const { relations, calls, attributes, isOpaque } = references;
    if (isOpaque) widen(found, opaque);
    if ([...relations, ...calls].some(({ name }) => this.redefined.has(name))) widen(found, "writes");
    for (const use of relations)
      for (const relation of named(this.relations, use)) this.useRelation(relation, use, found);
    for (const call of calls) {
      if (/^pg_(try_)?advisory_/.test(call.name)) found.locks.add(advisoryLocks);
      if (runsQuery.test(call.name)) widen(found, "reads");
      for (const routine of named(this.routines, call)) this.call(routine, found);
    }
    for (const name of attributes)
      for (const routine of this.routines.get(name) ?? []) if (routine.takes_row) this.call(routine, found);
  }

  private call(routine: Routine, found: Found): void {
    if (found.visited.has(routine)) return;
    found.visited.add(routine);
    const { code, volatility } = routine;
    const opaque = volatility === "v" ? "writes" : "reads";
    if (code !== null) this.follow(this.parse(code), found, opaque);
    else if (volatility !== "i") widen(found, opaque);
  }

  private useRelation(relation: Relation, use: RelationUse, found: Found): void {
    const { operation, assigned } = use;
    const key = `${relation.id} ${operation} ${operation === "update" ? assigned : ""}`;
    if (found.visited.has(key)) return;
    found.visited.add(key);
    const list = operation === "select" ? found.reads : operation === "lock" ? found.locks : found.writes;
    if (relation.table !== null) list.add(this.nameOf(relation.table));
    for (const id of relation.children) {
      const child = this.relationsById.get(id);
      if (child !== undefined) this.useRelation(child, use, found);
    }
    for (const { operations, columns, code } of this.reactions.get(relation.id) ?? []) {
      if (!operations.includes(operation)) continue;
      const isAssigned = columns?.some((column) => assigned.includes(column.toLowerCase())) ?? true;
      if (operation === "update" && !isAssigned) continue;
      const references = this.parse(code);
      this.follow(references, found);
      // What is done to a view is done to the tables behind it.
      if (relation.is_view && operations.includes("select"))
        for (const source of references.relations)
          for (const table of named(this.relations, source)) this.useRelation(table, use, found);
    }
  }

  private parse(code: string): References {
    return this.parsed.getOrInsertComputed(code, referencesOfCode);
  }
}

/** The search path of the session is unknown, so a name without a schema may be in any. */
function named<Entry extends Relation | Routine>(all: ReadonlyMap<string, Entry[]>, name: Name): Entry[] {
  const entries = all.get(name.name) ?? [];
  return entries.filter(({ schema }) => name.schema === undefined || schema.toLowerCase() === name.schema);
}

function widen(found: Found, access: Footprint["unknown"]): void {
  if (found.unknown !== "writes") found.unknown = access;
}
