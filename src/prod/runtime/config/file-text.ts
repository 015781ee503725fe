import { TextDecoder } from "node:util";

const newline = 0x0a;

/**
 * Decodes a hand-written file as UTF-8. A line that is not valid UTF-8 is read as Latin-1, which older
 * editors and Java write. The fallback is per line, so that a pasted comment cannot change a path.
 * @throws Error if the file is UTF-16 or binary.
 */
export function decodeFileText(bytes: Uint8Array): string {
  const [first, second] = bytes;
  const hasBom = (first === 0xff && second === 0xfe) || (first === 0xfe && second === 0xff);
  // In UTF-16 without a BOM, every other byte of ASCII text is zero.
  if (hasBom || (bytes.includes(0) && (first === 0) !== (second === 0)))
    throw new Error("it is UTF-16 text; save it as UTF-8");
  if (bytes.includes(0)) throw new Error("it contains zero bytes, so it is not a text file");
  const utf8 = new TextDecoder("utf-8", { fatal: true });
  const lines: string[] = [];
  for (let start = 0; start <= bytes.length;) {
    const found = bytes.indexOf(newline, start);
    const end = found < 0 ? bytes.length : found;
    lines.push(lineOf(utf8, bytes.subarray(start, end)));
    start = end + 1;
  }
  return lines.join("\n");
}

function lineOf(utf8: TextDecoder, line: Uint8Array): string {
  try {
    return utf8.decode(line);
  } catch {
    return Buffer.from(line).toString("latin1");
  }
}
