/**
 * The relations and routines that PostgreSQL code names. It may report too many, such as a column that follows
 * `IS DISTINCT FROM`. The catalog then decides which of them exist.
 */
import { splitStatements, tokenize, unquoteName } from "../../databases/postgres/sql/tokens.ts";

export type Operation = "select" | "lock" | "insert" | "update" | "delete" | "truncate";

/** In lowercase, even if it was quoted. */
export interface Name {
  readonly schema: string | undefined;
  readonly name: string;
}

export interface RelationUse extends Name {
  readonly operation: Operation;
  /** The columns that its statement may assign. */
  readonly assigned: readonly string[];
}

export interface References {
  readonly relations: RelationUse[];
  readonly calls: Name[];
  /** Such as `full_name` in `u.full_name`, which may be a column or a function of the row. */
  readonly attributes: string[];
  /** Whether it may use relations that it does not name, as dynamic SQL does. */
  isOpaque: boolean;
}

const nameBytesMax = 63;
const identifier = /^(?![eE]')["a-zA-Z_\x80-\uffff]/;
/** The statements whose names show all that they use. */
const transparent =
  /^(\(|select|with|values|table|insert|update|delete|merge|truncate|lock|call|explain|declare|prepare)$/;
/** The statements that use no rows. */
const rowless =
  /^(begin|start|commit|end|rollback|abort|savepoint|release|set|reset|show|discard|deallocate|close|listen|unlisten|notify|analyze|vacuum)$/;
/** The commands with which a routine can use rows that it does not name. */
const opaqueCommand =
  /(?<!\. )\b(execute|(create|alter|drop) \w|refresh materialized|copy \S+ (\(|from|to|\.)|do (language|\$|e?'))/;
const startsList = /^(from|join|using|table|truncate|lock)$/;
/** These words are reserved, so none of them is a name in such a list. */
const endsList = /^(select|where|group|having|window|order|limit|returning)$/;
const endsAssignments = /^(where|returning|when)$/;

/** Each statement of a query, as its words. */
export function statementsOf(sql: string): string[][] {
  // The server truncates a long name before anything else, and folding can change its length.
  return Array.from(splitStatements(tokenize(sql)), (tokens) =>
    tokens.map(({ text, start, end }) =>
      identifier.test(text) && Buffer.byteLength(text) > nameBytesMax
        ? `"${truncated(unquoteName(sql.slice(start, end))).replaceAll('"', '""')}"`
        : text,
    ),
  );
}

/** Of a statement that a client has sent. */
export function referencesOfStatement(words: readonly string[]): References {
  const [command = ""] = words;
  const references = noReferences();
  if (rowless.test(command)) return references;
  scan(words, references);
  references.isOpaque ||= !transparent.test(command) || (command === "explain" && words.includes("execute"));
  return references;
}

/** Of an expression, a query, or the body of a routine in SQL or PL/pgSQL. */
export function referencesOfCode(code: string): References {
  const references = noReferences();
  for (const words of statementsOf(code)) {
    scan(words, references);
    const text = words.map((word) => (/^(e?'|"|\$.)/i.test(word) ? word.slice(0, 1) : word)).join(" ");
    references.isOpaque ||= opaqueCommand.test(text);
  }
  return references;
}

/** The name that starts at a word, with up to two qualifiers. */
export function nameAt(words: readonly string[], start: number): (Name & { end: number }) | undefined {
  if (!identifier.test(words[start] ?? "")) return undefined;
  let last = start;
  while (words[last + 1] === "." && identifier.test(words[last + 2] ?? "")) last += 2;
  const fold = (at: number): string => unquoteName(words[at] ?? "").toLowerCase();
  return { schema: last > start ? fold(last - 2) : undefined, name: fold(last), end: last + 1 };
}

function noReferences(): References {
  return { relations: [], calls: [], attributes: [], isOpaque: false };
}

function scan(words: readonly string[], references: References): void {
  const text = words.map((word) => (/^\w+$/.test(word) ? word : "?")).join(" ");
  const reading: Operation[] = /\bfor (no key |key )?(update|share)\b/.test(text)
    ? ["select", "lock"]
    : ["select"];
  const inserting: Operation[] = ["insert"];
  if (/\bon conflict\b/.test(text)) inserting.push("select");
  if (/\bdo update\b/.test(text)) inserting.push("update");
  const assigned = assignedColumns(words);
  /** For each open parenthesis, what is done to a relation that follows a comma. */
  const lists: (readonly Operation[] | undefined)[] = [undefined];
  /** What is done to a relation that starts at the next word. */
  let expected: readonly Operation[] | undefined;
  for (let at = 0; at < words.length;) {
    const [before, word = ""] = [words[at - 1], words[at]];
    const name = nameAt(words, at);
    const operations = expected;
    at = name?.end ?? at + 1;
    if (word === "only" || word === "lateral" || (word === "table" && operations !== undefined)) continue;
    expected = undefined;
    if (word === "(" || word === "[") {
      lists.push(operations);
      expected = operations;
    } else if ((word === ")" || word === "]") && lists.length > 1) lists.pop();
    else if (word === ",") expected = lists.at(-1);
    // A name with Unicode escapes.
    else if (word === "&" && before === "u" && words[at]?.startsWith('"')) references.isOpaque = true;
    if (name === undefined) continue;
    for (const operation of operations ?? []) references.relations.push({ ...name, operation, assigned });
    if (words[at] === "(") references.calls.push(name);
    else if (name.schema !== undefined || before === ".") references.attributes.push(name.name);
    if (name.schema !== undefined || before === ".") continue;
    if (word === "from" && before === "delete") expected = ["delete"];
    else if (word === "into" && before === "insert") expected = inserting;
    else if (word === "into" && before === "merge") expected = ["select", "insert", "update", "delete"];
    else if (word === "update") expected = ["update"];
    else if (startsList.test(word)) {
      expected = word === "truncate" || word === "lock" ? [word] : reading;
      lists[lists.length - 1] = expected;
    } else if (endsList.test(word)) lists[lists.length - 1] = undefined;
  }
}

function assignedColumns(words: readonly string[]): string[] {
  const columns: string[] = [];
  /** For each open parenthesis, whether it is in the list of a SET. */
  const isAssigning = [false];
  let cases = 0;
  for (const [at, word] of words.entries()) {
    const isKeyword = words[at - 1] !== ".";
    if (word === "(") isAssigning.push(isAssigning.at(-1) === true);
    else if (word === ")" && isAssigning.length > 1) isAssigning.pop();
    else if (isAssigning.at(-1) && /^(set|,|\()$/.test(words[at - 1] ?? "") && identifier.test(word))
      columns.push(unquoteName(word).toLowerCase());
    if (!isKeyword) continue;
    if (word === "case" || (word === "end" && cases > 0)) cases += word === "case" ? 1 : -1;
    else if (word === "set" || (endsAssignments.test(word) && (cases === 0 || word !== "when")))
      isAssigning[isAssigning.length - 1] = word === "set";
  }
  return columns;
}

function truncated(name: string): string {
  const { read } = new TextEncoder().encodeInto(name, new Uint8Array(nameBytesMax));
  return name.slice(0, read);
}
