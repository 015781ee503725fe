import type { Exclusion } from "./effects.ts";

/** The tables and columns that are not compared at all. */
export class Exclusions {
  /** Caches, and the tables and columns that change without a request. */
  readonly automatic: Set<string> = new Set();
  private readonly patterns: readonly { readonly text: string; readonly pattern: RegExp; isUsed: boolean }[];

  /** @param ignore tables and columns, in which `*` stands for any text. A column includes its JSON paths. */
  constructor(ignore: readonly string[]) {
    this.patterns = ignore.map((text) => {
      const source = text.replace(/[^\w\s]/g, (sign) =>
        sign === "*" ? ".*" : `[\\u${sign.charCodeAt(0).toString(16).padStart(4, "0")}]`,
      );
      return { text, pattern: new RegExp(`^${source}($|[.[])`, "is"), isUsed: false };
    });
  }

  readonly isExcluded: Exclusion = (table, path) => {
    const matching = this.patterns.filter(({ pattern }) =>
      pattern.test(path === undefined ? table : `${table}.${path}`),
    );
    for (const entry of matching) entry.isUsed = true;
    return matching.length > 0 || this.automatic.has(table) || this.automatic.has(`${table}.${path}`);
  };

  warnings(): string[] {
    const unused = this.patterns.filter(({ isUsed }) => !isUsed);
    return unused.map(
      ({ text }) => `ignore: ${JSON.stringify(text)} matches nothing that the pairs have changed.`,
    );
  }
}
