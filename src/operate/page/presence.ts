/**
 * Whether the visitor is looking at a page. Browsers allow few connections to one server, so a page holds none while
 * its tab is hidden, or while it waits in the history.
 */
export class Presence {
  /** Undefined while the visitor is away. */
  private stay: AbortController | undefined;
  private readonly waiting: (() => void)[] = [];

  set(isPresent: boolean): void {
    if (isPresent) {
      this.stay ??= new AbortController();
      for (const resume of this.waiting.splice(0)) resume();
    } else {
      this.stay?.abort();
      this.stay = undefined;
    }
  }

  /** Waits for the visitor. @returns a signal that is aborted when the visitor leaves. */
  async next(): Promise<AbortSignal> {
    while (this.stay === undefined) await new Promise<void>((resolve) => this.waiting.push(resolve));
    return this.stay.signal;
  }
}
