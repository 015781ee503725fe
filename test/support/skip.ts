interface Skippable {
  title: string;
  readonly parent?: Skippable | undefined;
  type?: string;
}

/**
 * Skips a test (or, from a `before` hook, its whole suite). The reason becomes part of the title, because the title
 * is all that a mocha worker sends to the reporter.
 * Usage: `it("...", function () { if (!chromium) skipLoudly(this, "no browser on this machine"); ... })`.
 */
export function skipLoudly(context: Mocha.Context, reason: string): never {
  const runnable = context.runnable() as Skippable;
  const wholeSuite = runnable.type === "hook" && runnable.title.startsWith('"before all"');
  const target = wholeSuite ? runnable.parent : (context.currentTest as Skippable | undefined);
  const left = target ?? runnable;
  left.title = `${left.title} (skipped: ${reason})`;
  return context.skip();
}

/** @param what for example `/proc`. */
export function needsLinux(context: Mocha.Context, what: string): void {
  if (process.platform !== "linux") skipLoudly(context, `${what} needs Linux`);
}

/** @param what for example `sh`. */
export function needsUnix(context: Mocha.Context, what: string): void {
  if (process.platform === "win32") skipLoudly(context, `Windows has no ${what}`);
}
