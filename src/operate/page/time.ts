/** Every time in the console is in one zone: the browser's, or UTC if the visitor has chosen it. */
const storageKey = "quorumlog-zone";

function storage(): Storage | undefined {
  try {
    return localStorage;
  } catch {
    // The browser blocks site data.
    return undefined;
  }
}

const isUtc = storage()?.getItem(storageKey) === "UTC";
export const zone: string = isUtc ? "UTC" : new Intl.DateTimeFormat().resolvedOptions().timeZone;

export function switchZone(): void {
  storage()?.setItem(storageKey, isUtc ? "local" : "UTC");
  location.reload();
}

/** Such as `2025-03-01 14:05:09.120`. */
export function timeText(ms: number): string {
  const offsetMs = isUtc ? 0 : new Date(ms).getTimezoneOffset() * 60_000;
  return new Date(ms - offsetMs).toISOString().slice(0, 23).replace("T", " ");
}

export const clockText = (ms: number): string => timeText(ms).slice(11, 19);

/** @param text the value of a `datetime-local` input. */
export const parseTime = (text: string): number => Date.parse(isUtc ? `${text}Z` : text);
