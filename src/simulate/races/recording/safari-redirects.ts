/**
 * Safari lists the body of a redirected request with the last request of the redirect. Older versions omit the
 * requests before that one. Newer ones list them directly before it, without a body, and dated in 1970.
 */
import { isRead } from "./exchange.ts";
import type { HarEntry } from "./har.ts";

const yearMs = 365 * 86_400_000;

/** @param entries in the order of the file. */
export function repairRedirects(entries: readonly HarEntry[]): HarEntry[] {
  const repaired = [...entries];
  for (const [index, last] of entries.entries()) {
    if (isRedirect(last)) continue;
    let first = index;
    while (isRedirect(entries[first - 1]) && entries[first - 1]?.body.length === 0) first -= 1;
    for (const [offset, redirect] of entries.slice(first, index).entries())
      repaired[first + offset] = {
        ...redirect,
        ...(redirect.startedMs < yearMs && { startedMs: last.startedMs }),
        ...(!isRead(redirect) && last.body.length > 0 && { body: last.body, problem: last.problem }),
      };
    if (!isRead(last) || last.body.length === 0) continue;
    const problem = entries.slice(first, index).every(isRead)
      ? "follows a redirected form, which Safari has not exported. Record the session with another browser, or use a script"
      : last.problem;
    repaired[index] = { ...last, body: "", problem };
  }
  return repaired;
}

function isRedirect(entry: HarEntry | undefined): boolean {
  return [301, 302, 303, 307, 308].includes(entry?.reply.status ?? 0);
}
