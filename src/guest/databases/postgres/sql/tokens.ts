/** Splits SQL into tokens and statements. Source: PostgreSQL's manual, "Lexical Structure". */
export interface Token {
  readonly start: number;
  readonly end: number;
  /** In lowercase, unless it is quoted. */
  readonly text: string;
}

const tokenPattern =
  /--[^\n]*|\/\*|e'[^'\\]*(?:(?:\\.|'')[^'\\]*)*'|(?:'[^']*')+|(?:"[^"]*")+|\$(?:[a-z_\x80-\uffff][\w\x80-\uffff]*)?\$|[\w\x80-\uffff][\w$\x80-\uffff]*|::|[-#]>>?|<>|=>|[<>]=|\S/gis;
const commentMark = /\/\*|\*\//g;

export function tokenize(sql: string): Token[] {
  const tokens: Token[] = [];
  tokenPattern.lastIndex = 0;
  for (let match = tokenPattern.exec(sql); match !== null; match = tokenPattern.exec(sql)) {
    const { 0: text, index: start } = match;
    let end = start + text.length;
    if (text === "/*") end = commentEnd(sql, end);
    else if (text.length > 1 && text.startsWith("$")) {
      const closing = sql.indexOf(text, end);
      end = closing < 0 ? sql.length : closing + text.length;
      tokens.push({ start, end, text: sql.slice(start, end) });
    } else if (!text.startsWith("--"))
      tokens.push({ start, end, text: /^e?['"]/i.test(text) ? text : text.toLowerCase() });
    tokenPattern.lastIndex = end;
  }
  return tokens;
}

/** Block comments nest. */
function commentEnd(sql: string, from: number): number {
  commentMark.lastIndex = from;
  for (let depth = 1; depth > 0; ) {
    const mark = commentMark.exec(sql);
    if (mark === null) return sql.length;
    depth += mark[0] === "/*" ? 1 : -1;
  }
  return commentMark.lastIndex;
}

/** Without the semicolons between them. Those in parentheses or in `BEGIN ATOMIC` do not end a statement. */
export function splitStatements(tokens: readonly Token[]): Token[][] {
  const statements: Token[][] = [[]];
  let parentheses = 0;
  let blocks = 0;
  for (const [i, token] of tokens.entries()) {
    const { text } = token;
    if (text === "(" || text === ")") parentheses += text === "(" ? 1 : -1;
    else if (text === "atomic" && tokens[i - 1]?.text === "begin") blocks += 1;
    else if (blocks > 0 && (text === "case" || text === "end")) blocks += text === "case" ? 1 : -1;
    if (text === ";" && parentheses <= 0 && blocks === 0) statements.push([]);
    else statements.at(-1)?.push(token);
  }
  return statements.filter(({ length }) => length > 0);
}

/** Applies `change` to the contents of a string constant. Any other token is returned as it is. */
export function mapString(text: string, change: (contents: string) => string): string {
  const [quote] = /^\$[^$]*\$|^e?'/i.exec(text) ?? [];
  if (quote === undefined || text.length < 2 * quote.length) return text;
  if (quote.startsWith("$"))
    return text.endsWith(quote) ? quote + change(text.slice(quote.length, -quote.length)) + quote : text;
  if (quote !== "'" && text.includes("\\")) return text;
  return `${quote}${change(text.slice(quote.length, -1).replaceAll("''", "'")).replaceAll("'", "''")}'`;
}
