/** Splits SQL into tokens and statements. Source: PostgreSQL's manual, "Lexical Structure". */
export interface Token {
  readonly start: number;
  readonly end: number;
  /** In lowercase, unless it is quoted. */
  readonly text: string;
}

const tokenPattern =
  /--[^\r\n]*|\/\*|e'[^'\\]*(?:(?:\\.|'')[^'\\]*)*'|(?:'[^']*')+|(?:"[^"]*")+|\$(?:[a-z_\x80-\uffff][\w\x80-\uffff]*)?\$|[\w\x80-\uffff][\w$\x80-\uffff]*|::|[-#]>>?|<>|=>|[<>]=|\S/gis;
const commentMark = /\/\*|\*\//g;

export function* tokenize(sql: string, from = 0): Generator<Token> {
  for (let end = from; ;) {
    tokenPattern.lastIndex = end;
    const match = tokenPattern.exec(sql);
    if (match === null) return;
    const { 0: text, index: start } = match;
    end = start + text.length;
    if (text === "/*") end = commentEnd(sql, end);
    else if (text.length > 1 && text.startsWith("$")) {
      const closing = sql.indexOf(text, end);
      end = closing < 0 ? sql.length : closing + text.length;
      yield { start, end, text: sql.slice(start, end) };
    } else if (!text.startsWith("--"))
      yield { start, end, text: /^e?['"]/i.test(text) ? text : text.toLowerCase() };
  }
}

/** Block comments nest. */
function commentEnd(sql: string, from: number): number {
  commentMark.lastIndex = from;
  for (let depth = 1; depth > 0;) {
    const mark = commentMark.exec(sql);
    if (mark === null) return sql.length;
    depth += mark[0] === "/*" ? 1 : -1;
  }
  return commentMark.lastIndex;
}

/** Without the semicolons between them. Those in parentheses or in `BEGIN ATOMIC` do not end a statement. */
export function* splitStatements(tokens: Iterable<Token>): Generator<Token[]> {
  const statement: Token[] = [];
  let parentheses = 0;
  let blocks = 0;
  for (const token of tokens) {
    const { text } = token;
    if (text === "(" || text === ")") parentheses += text === "(" ? 1 : -1;
    else if (text === "atomic" && statement.at(-1)?.text === "begin") blocks += 1;
    else if (blocks > 0 && (text === "case" || text === "end")) blocks += text === "case" ? 1 : -1;
    if (text !== ";" || parentheses > 0 || blocks > 0) statement.push(token);
    else if (statement.length > 0) yield statement.splice(0);
  }
  if (statement.length > 0) yield statement;
}

export function quoteName(name: string): string {
  return `"${name.replaceAll('"', '""')}"`;
}

export function unquoteName(identifier: string): string {
  return identifier.startsWith('"') ? identifier.slice(1, -1).replaceAll('""', '"') : identifier;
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
