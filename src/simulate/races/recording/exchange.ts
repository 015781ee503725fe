/** A recording as plain data, which is copied into the simulation. */

/** Names are in lowercase, and may repeat. */
export type Headers = readonly (readonly [name: string, value: string])[];

export interface Reply {
  readonly status: number;
  readonly headers: Headers;
  /** Undefined if the body is unknown, or too long to search for values. */
  readonly text: string | undefined;
}

export interface Exchange {
  /** The position in the file, from 1. */
  readonly entry: number;
  readonly startedMs: number;
  readonly method: string;
  /** The path and the query. */
  readonly target: string;
  readonly headers: Headers;
  /** Bytes only if the body is not UTF-8. */
  readonly body: string | Uint8Array;
  readonly reply: Reply;
}

export interface Recording {
  /** Where the browser reached the service, such as `http://localhost:3000`. */
  readonly origin: string;
  readonly exchanges: readonly Exchange[];
}

/** A longer response is not searched for values. */
export const replyCharsMax: number = 2 * 1024 * 1024;

export function headerValues(headers: Headers, name: string): string[] {
  return headers.filter(([key]) => key === name).map(([, value]) => value);
}

export function header(headers: Headers, name: string): string {
  return headerValues(headers, name)[0] ?? "";
}

export function isRead({ method }: Exchange): boolean {
  return method === "GET" || method === "HEAD";
}

export function pathOf(target: string): string {
  return target.replace(/\?.*/s, "");
}

/** Decodes percent escapes. Text with invalid ones is returned as it is. */
export function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}
