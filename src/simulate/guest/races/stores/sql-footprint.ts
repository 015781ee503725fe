import { tokenize, unquoteName } from "../../databases/postgres/sql/tokens.ts";
import type { Footprint } from "./store.ts";

/** For each name in lowercase, the tables that it stands for. A view stands for several. */
export type TableNames = ReadonlyMap<string, readonly string[]>;

const advisoryLocks = "advisory locks";
const cachedMax = 2_000;
const shapeCharsMax = 2_000;
const precedesTable = /^(from|join|into|update|using|table|truncate|lock|,)$/;
/** These may come between such a word and the table. */
const filler = /^([(`[\]]|only|lateral|or|ignore|replace|abort|fail)$/;

/** Finds the tables that a statement names. It cannot see what triggers, cascades and functions do. */
export class SqlFootprints {
  private readonly tables: TableNames;
  private readonly cache = new Map<string, Footprint>();

  constructor(tables: TableNames = new Map()) {
    this.tables = tables;
  }

  of(sql: string): Footprint {
    if (this.cache.size >= cachedMax) this.cache.clear();
    return this.cache.getOrInsertComputed(sql, () =>
      this.analyze(Array.from(tokenize(sql), ({ text }) => text)),
    );
  }

  private analyze(tokens: readonly string[]): Footprint {
    const [reads, writes, locks] = [new Set<string>(), new Set<string>(), new Set<string>()];
    const words = tokens.filter((word, i) => !filler.test(word) || (word === "(" && tokens[i - 1] === ","));
    for (const [i, word] of words.entries()) {
      if (/^pg_(try_)?advisory_/.test(word)) locks.add(advisoryLocks);
      const tables = words[i + 1] === "." ? undefined : this.tables.get(unquoteName(word).toLowerCase());
      const at = words[i - 1] === "." ? i - 3 : i - 1;
      if (tables === undefined || !precedesTable.test(words[at] ?? "")) continue;
      const lead = `${words[at - 1]} ${words[at]}`;
      const isWrite = /^(delete from|truncate table)$| (into|update|truncate)$/.test(lead);
      for (const table of tables) (isWrite ? writes : /\block\b/.test(lead) ? locks : reads).add(table);
    }
    const shape = shapeOf(tokens);
    if (/\bfor (no key |key )?(update|share)\b/.test(words.join(" ")))
      for (const table of reads) locks.add(table);
    const control = reads.size + writes.size + locks.size === 0 ? controlOf(shape) : undefined;
    return { shape, reads: [...reads], writes: [...writes], locks: [...locks], control };
  }
}

function shapeOf(tokens: readonly string[]): string {
  const text = tokens.map((token) => (/^(e?'|\d|\$(?!$))/.test(token) ? "?" : token)).join(" ");
  const withoutLists = text.replaceAll("$ ?", "?").replace(/\?( , \?)+/g, "?");
  return withoutLists.replace(/\( \? \)( , \( \? \))+/g, "( ? )").slice(0, shapeCharsMax);
}

function controlOf(shape: string): Footprint["control"] {
  if (/^(begin|start transaction)\b/.test(shape)) return "begin";
  if (/^(commit|end)\b/.test(shape)) return "commit";
  return /^(rollback|abort)\b(?!.* to )/.test(shape) ? "rollback" : undefined;
}
