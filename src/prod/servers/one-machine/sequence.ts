/** Runs asynchronous steps one at a time, in the order of the calls. */
export class Sequence {
  /** Settles with the last step. It never rejects. */
  private idle: Promise<unknown> = Promise.resolve();

  run<T>(step: () => Promise<T>): Promise<T> {
    const done = this.idle.then(step);
    this.idle = Promise.allSettled([done]);
    return done;
  }
}

/** For dynamic imports. Jest fails to link ES modules that two of them need at the same time. */
export const imports: Sequence = new Sequence();
