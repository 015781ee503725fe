/** Where the notice goes: standard error, which a script may have redirected. */
export interface NoticeOutput {
  readonly isTTY?: boolean;
  write(text: string): unknown;
}

const noticeMs = 1_000;

/**
 * On a terminal, prints what a command is waiting for if it takes more than a second.
 * @param what returns undefined if there is nothing to report by then.
 */
export async function withSlowNotice<T>(
  what: () => string | undefined,
  call: () => Promise<T>,
  { to = process.stderr, afterMs = noticeMs }: { readonly to?: NoticeOutput; readonly afterMs?: number } = {},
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
