export interface Token {
  readonly text: string;
  readonly kind?: "key" | "string" | "literal" | "muted" | undefined;
}

export interface Line {
  readonly depth: number;
  readonly tokens: readonly Token[];
}

/** The ways to show a user's bytes, by name, the best one first. */
export function formatsOf(bytes: Uint8Array, hexColumns: number): ReadonlyMap<string, () => Generator<Line>> {
  const text = new TextDecoder().decode(bytes);
  const asText = ["Text", () => textLines(text)] as const;
  const asHex = ["Hex", () => hexLines(bytes, hexColumns)] as const;
  if (isJson(text)) return new Map([["JSON", () => jsonLines(text)], asText, asHex]);
  return new Map(/[\0\ufffd]/.test(text) ? [asHex, asText] : [asText, asHex]);
}

function isJson(text: string): boolean {
  try {
    return typeof JSON.parse(text) === "object";
  } catch {
    return false;
  }
}

const hex = (value: number, digits: number): string => value.toString(16).padStart(digits, "0");
const visible = (text: string): string =>
  text.replace(/(?!\t)[\p{Cc}\p{Bidi_Control}\u2028\u2029]/gu, (char) => `\\u${hex(char.charCodeAt(0), 4)}`);

/** Changes only the white space. Parsing would round 64-bit integers, and reorder or drop keys. */
function* jsonLines(json: string): Generator<Line> {
  let [depth, tokens] = [0, [] as Token[]];
  const pattern = /("[^"\\]*(?:\\.[^"\\]*)*")(\s*:)?|([-+.\w]+)|\{\s*\}|\[\s*\]|\S/g;
  for (const [text, string, colon, literal] of json.matchAll(pattern)) {
    if (text === "}" || text === "]") {
      yield { depth, tokens };
      [depth, tokens] = [depth - 1, []];
    }
    if (string === undefined)
      tokens.push({ text: text.replace(/\s+/, ""), kind: literal ? "literal" : undefined });
    else if (colon === undefined) tokens.push({ text: visible(string), kind: "string" });
    else tokens.push({ text: visible(string), kind: "key" }, { text: ": " });
    if (text === "{" || text === "[" || text === ",") {
      yield { depth, tokens };
      [depth, tokens] = [text === "," ? depth : depth + 1, []];
    }
  }
  yield { depth, tokens };
}

/** A very long line is split, so that it can be shown in parts. */
function* textLines(text: string): Generator<Line> {
  for (const line of text.split(/\r?\n/))
    for (const part of line.match(/.{1,20000}/gsu) ?? [""])
      yield { depth: 0, tokens: [{ text: visible(part) }] };
}

function* hexLines(bytes: Uint8Array, columns: number): Generator<Line> {
  for (let at = 0; at < bytes.length; at += columns) {
    const row = [...bytes.subarray(at, at + columns)];
    const digits = row.map((byte) => hex(byte, 2)).join(" ");
    const letters = String.fromCharCode(...row).replace(/[^ -~]/g, ".");
    yield {
      depth: 0,
      tokens: [
        { text: `${hex(at, 6)} `, kind: "muted" },
        { text: digits.padEnd(3 * columns) },
        { text: letters, kind: "string" },
      ],
    };
  }
}
