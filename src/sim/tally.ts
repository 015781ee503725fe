/** Counts occurrences by name. */
export class Tally<Name extends string> {
  private readonly counts = new Map<Name, number>();

  count(name: Name): void {
    this.counts.set(name, (this.counts.get(name) ?? 0) + 1);
  }

  /** The nonzero counts. */
  get counted(): Readonly<Partial<Record<Name, number>>> {
    return Object.fromEntries(this.counts) as Partial<Record<Name, number>>;
  }
}
