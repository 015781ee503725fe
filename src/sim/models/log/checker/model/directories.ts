/**
 * The ids of the directories that one node has had in a group. Placeholders are used where the trace gives no
 * id.
 */
export class Directories {
  /** The directory by which the initially configured voters know each other. */
  first = "first";
  now = "first";
  private count = 1;
  /**
   * For each replaced directory, the terms of the entries that it acknowledged. Those acknowledgements may be
   * in flight or already counted.
   */
  private readonly ackedByFormer = new Map<string, readonly number[]>();

  /** Replaces the current directory, which had acknowledged entries with these terms. */
  replace(ackedTerms: readonly number[]): void {
    this.ackedByFormer.set(this.now, ackedTerms);
    this.count += 1;
    this.now = `number ${this.count}`;
  }

  /** Records the id of the current directory. It may be a former one that was remounted. */
  identify(directory: string): void {
    if (this.count === 1) this.first = directory;
    this.now = directory;
    this.ackedByFormer.delete(directory);
  }

  /** Whether a replaced directory had acknowledged the entry. */
  hadAcked(directory: string, index: number, term: number): boolean {
    return this.ackedByFormer.get(directory)?.[index] === term;
  }
}
