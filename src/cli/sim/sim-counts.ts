/** Counts named occurrences over many runs: the total, and the share of the runs that had any. */
export class Counts<Name extends string> {
  private readonly title: string;
  private readonly about: { readonly [name in Name]: string };
  private readonly total = new Map<Name, number>();
  private readonly runs = new Map<Name, number>();
  /** In how many runs each was expected. */
  private readonly expected = new Map<Name, number>();
  private seeds = 0;

  constructor(title: string, about: { readonly [name in Name]: string }) {
    this.title = title;
    this.about = about;
  }

  /** @param expected what this run was meant to cover. Other names may occur too. */
  add(counts: Readonly<Partial<Record<Name, number>>>, expected: readonly Name[]): void {
    this.seeds += 1;
    for (const name of expected) this.expected.set(name, (this.expected.get(name) ?? 0) + 1);
    for (const [name, count] of Object.entries(counts) as [Name, number][]) {
      this.total.set(name, (this.total.get(name) ?? 0) + count);
      this.runs.set(name, (this.runs.get(name) ?? 0) + 1);
    }
  }

  /** The names that were expected but never occurred. */
  get missing(): readonly Name[] {
    return this.listed.filter((name) => !this.total.has(name));
  }

  private get listed(): readonly Name[] {
    const names = Object.keys(this.about) as Name[];
    return names.filter((name) => this.expected.has(name) || this.total.has(name));
  }

  get json(): Readonly<Record<string, number>> {
    return Object.fromEntries(this.listed.map((name) => [name, this.total.get(name) ?? 0]));
  }

  /** The table as text, after an empty line. Empty if it has no rows. */
  lines(): string[] {
    const rows = this.listed.map((name) => {
      const total = String(this.total.get(name) ?? 0);
      const of = this.expected.get(name) ?? this.seeds;
      const share = `${(((this.runs.get(name) ?? 0) * 100) / Math.max(1, of)).toFixed(1)}%`;
      return `  ${name.padEnd(27)} ${total.padStart(8)} ${share.padStart(8)}  ${this.about[name]}`;
    });
    return rows.length === 0 ? [] : ["", `${this.title}:`, ...rows];
  }
}
