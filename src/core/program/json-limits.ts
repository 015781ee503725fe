/** JSON.parse accepts any depth, but JSON.stringify overflows the stack after a few thousand levels. */
export const jsonDepthMax = 1_000;
/** A number without an exponent is finite up to this many characters. */
const plainDigitsMax = 308;

const [quote, backslash, plus, minus, dot] = [0x22, 0x5c, 0x2b, 0x2d, 0x2e];
const decoder = new TextDecoder();

/**
 * Finds what JSON.parse accepts and a snapshot or an outcome cannot hold: nesting that makes JSON.stringify throw, and
 * numbers that parse as Infinity, which it writes as null. Whether the text is JSON at all is not checked.
 * @returns why it cannot be stored; undefined if it can.
 */
export function whyNotStorable(json: Uint8Array): string | undefined {
  let depth = 0;
  for (let at = 0; at < json.length; at++) {
    const byte = json[at] as number;
    if (byte === quote) at = endOfString(json, at);
    // Bit 5 is all that distinguishes [ and ] from { and }.
    else if ((byte | 0x20) === 0x7d) depth -= 1;
    else if ((byte | 0x20) === 0x7b && ++depth > jsonDepthMax)
      return `its JSON is nested more than ${jsonDepthMax} levels deep`;
    else if (isDigit(byte)) {
      const start = at;
      let hasExponent = false;
      for (; continuesNumber(json[at + 1] ?? 0); at++) hasExponent ||= isExponent(json[at + 1] ?? 0);
      if (!hasExponent && at - start < plainDigitsMax) continue;
      if (Number(decoder.decode(json.subarray(start, at + 1))) === Number.POSITIVE_INFINITY)
        return "its JSON has a number too large for a double";
    }
  }
  return undefined;
}

function endOfString(json: Uint8Array, start: number): number {
  let at = start + 1;
  while (at < json.length && json[at] !== quote) at += json[at] === backslash ? 2 : 1;
  return at;
}

function isDigit(byte: number): boolean {
  return byte >= 0x30 && byte <= 0x39;
}

function isExponent(byte: number): boolean {
  return (byte | 0x20) === 0x65;
}

function continuesNumber(byte: number): boolean {
  return isDigit(byte) || isExponent(byte) || byte === dot || byte === plus || byte === minus;
}
