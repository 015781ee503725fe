/** Where the notice goes: standard error, which a script may have redirected. */
export interface Watched {
  readonly isTTY?: boolean;
  write(text: string): unknown;
}

const patienceMs = 1_000;

/**
 * On a terminal, prints what a command is waiting for if it takes more than a second.
 * @param what returns undefined if there is nothing to report by then.
 */
export async function tellWhenSlow<T>(
  what: () => string | undefined,
  call: () => Promise<T>,
  { to = process.stderr, afterMs = patienceMs }: { readonly to?: Watched; readonly afterMs?: number } = {},
): Promise<T> {
  const timer = setTimeout(() => {
    const text = to.isTTY === true ? what() : undefined;
    if (text !== undefined) to.write(`${text}\n`);
  }, afterMs);
  try {
    return await call();
  } finally {
    clearTimeout(timer);
  }
}
