/** What a search knows that it has not covered. The report's headline names each subject. */
export class Gaps {
  private readonly reasons = new Map<string, string>();

  /** @param subject such as `the jobs of the queue mail`. @param reason whole sentences, with the remedy. */
  add(subject: string, reason: string): void {
    this.reasons.getOrInsert(subject, reason);
  }

  addSchedule(subject: string): void {
    this.add(subject, "If a schedule runs less often than once a minute, shorten its period for the test.");
  }

  get subjects(): string[] {
    return [...this.reasons.keys()];
  }

  get warnings(): string[] {
    return Array.from(this.reasons, ([subject, reason]) => `Not searched: ${subject}. ${reason}`);
  }
}
