/**
 * Parses RocketMQ's JSON, which has unquoted numbers and objects as keys. @throws SyntaxError if it is
 * otherwise invalid.
 */
export function looseJson<T>(text: string): T {
  const quoted = text
    .replace(/([{,]\s*)(\d+)\s*:/g, '$1"$2":')
    .replace(/([{,]\s*)(\{[^{}]*\}):/g, (_, before, key) => `${before}${JSON.stringify(key)}:`);
  return JSON.parse(quoted === "" ? "null" : quoted) as T;
}

/** As `looseJson`, for the UTF-8 bytes of a body or a file. */
export const looseJsonIn = <T>(bytes: Uint8Array | undefined): T =>
  looseJson<T>(new TextDecoder().decode(bytes));
