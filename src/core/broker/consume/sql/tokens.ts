/** An expression that cannot be used as a filter. */
export class InvalidExpression extends Error {
  override readonly name = "InvalidExpression";
}

export interface Token {
  /** A `symbol` is an operator, a punctuation mark or a keyword in upper case. */
  readonly kind: "symbol" | "name" | "string" | "integer" | "float" | "end";
  readonly text: string;
  /** The position of its first character, starting at 1. */
  readonly position: number;
}

const keywords: ReadonlySet<string> = new Set(
  "NOT AND OR BETWEEN IN TRUE FALSE NULL IS CONTAINS STARTSWITH ENDSWITH".split(" "),
);
const patterns = [
  ["space", /[ \t\n\r\f]+|--[^\n\r]*[\n\r]|\/\*.*?\*\//sy],
  ["name", /[a-z_$][\w$]*/iy],
  ["string", /'[^']*(?:''[^']*)*'/y],
  ["float", /(?:\d+\.\d*|\.\d+)(?:e[+-]?\d+)?|\d+e[+-]?\d+/iy],
  ["integer", /0|[1-9]\d*l?/iy],
  ["symbol", /<>|<=|>=|[=<>(),+-]/y],
] as const;

function matchAt(source: string, at: number): readonly [(typeof patterns)[number][0], string] {
  for (const [kind, pattern] of patterns) {
    pattern.lastIndex = at;
    const text = pattern.exec(source)?.[0];
    if (text !== undefined) return [kind, text];
  }
  const problem = source[at] === "'" ? "unterminated string" : `unexpected character ${source[at]}`;
  throw new InvalidExpression(`${problem} at position ${at + 1}`);
}

/** @throws InvalidExpression */
export function* tokensOf(source: string): Generator<Token, Token> {
  for (let at = 0; at < source.length;) {
    const [kind, text] = matchAt(source, at);
    const position = at + 1;
    at += text.length;
    if (kind === "string") yield { kind, text: text.slice(1, -1).replaceAll("''", "'"), position };
    else if (kind === "name" && keywords.has(text.toUpperCase()))
      yield { kind: "symbol", text: text.toUpperCase(), position };
    else if (kind !== "space") yield { kind, text, position };
  }
  return { kind: "end", text: "", position: source.length + 1 };
}
