/** A range of bytes. */
export interface Span {
  readonly bytes: Uint8Array;
  readonly start: number;
  readonly end: number;
}

const slash = 0x2f;
const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });
const scratch = new Uint8Array(1_024);

/** A path in UTF-8. The result is valid until the next call. */
export function encodePath(path: string): Span {
  let end = 0;
  for (const last = Math.min(path.length, scratch.length); end < last; end++) {
    const code = path.charCodeAt(end);
    if (code > 127) break;
    scratch[end] = code;
  }
  if (end === path.length) return { bytes: scratch, start: 0, end };
  const bytes = encoder.encode(path);
  return { bytes, start: 0, end: bytes.length };
}

export function decodePath({ bytes, start, end }: Span): string {
  return decoder.decode(bytes.subarray(start, end));
}

/** The length of the decoded path. */
export function pathLength(path: Span): number {
  for (let at = path.start; at < path.end; at++)
    if ((path.bytes[at] as number) > 127) return decodePath(path).length;
  return path.end - path.start;
}

export function isAbsolute({ bytes, start, end }: Span): boolean {
  return end > start && bytes[start] === slash;
}

/** The parent of an absolute path; undefined for the root. */
export function parentSpan(path: Span): Span | undefined {
  const { bytes, start, end } = path;
  return end - start === 1 ? undefined : { bytes, start, end: Math.max(nameSpan(path).start - 1, start + 1) };
}

/** The last component of an absolute path. */
export function nameSpan({ bytes, start, end }: Span): Span {
  let at = end;
  while (at > start && bytes[at - 1] !== slash) at--;
  return { bytes, start: at, end };
}

export function isSame(one: Span, other: Span): boolean {
  const length = one.end - one.start;
  if (length !== other.end - other.start) return false;
  for (let at = 0; at < length; at++)
    if (one.bytes[one.start + at] !== other.bytes[other.start + at]) return false;
  return true;
}
