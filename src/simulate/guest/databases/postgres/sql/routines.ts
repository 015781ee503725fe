/** Finds the functions, procedures and triggers whose statements a real server would interleave with other sessions. */
import { mapString, tokenize, unquoteName } from "./tokens.ts";

export interface Routine {
  /** Set if the statement defines it. Otherwise the statement runs it. */
  readonly name: string | undefined;
  /** Whether it takes several snapshots automatically. */
  readonly hasSteps: boolean;
  /** Every name that precedes a parenthesis, and every write, such as `insert orders`. */
  readonly calls: readonly string[];
  /** The writes that fire it, if it is a trigger. */
  readonly firedBy?: readonly string[];
}

/** The latest definition of each name, in any schema and database. */
export type Routines = Map<string, Routine>;

const accessesRows =
  /\b((?<!distinct |extract \w+ )from|insert|update|merge|perform|execute|call(?! quorumlog_))\b/;
const events = ["insert", "update", "delete"];

/** @param words of a statement that accesses rows, creates something or drops a trigger. */
export function describeRoutine(words: readonly string[]): Routine | undefined {
  const head = words.slice(0, 5).join(" ");
  if (/^(create (or replace )?(constraint )?|drop )trigger /.test(head)) return describeTrigger(words);
  const isDefinition = /^create (or replace )?(function|procedure) /.test(head);
  if (words[0] === "create" && !isDefinition) return undefined;
  if (words[0] !== "do" && !isDefinition) return { name: undefined, hasSteps: false, calls: callsIn(words) };
  const parameters = isDefinition ? words.indexOf("(") : 0;
  const name = isDefinition ? unquoteName(words[parameters - 1] ?? "") : undefined;
  // These use the snapshot of the statement that calls them.
  const isStable = words.includes("stable") || words.includes("immutable");
  const code = isStable ? [] : words.slice(parameters).flatMap(wordsInString);
  const text = code.filter((word) => /^[\w;]+$/.test(word)).join(" ");
  const steps = text.split(";").filter((statement) => accessesRows.test(statement)).length;
  return { name, hasSteps: steps > (code.includes("loop") ? 0 : 1), calls: callsIn(code) };
}

/** DROP TRIGGER names no event, so it defines a trigger that never fires. */
function describeTrigger(words: readonly string[]): Routine {
  const on = words.indexOf("on");
  const table = tableAt(words, on + 1);
  const [name = "", ...when] = words
    .slice(words.indexOf("trigger") + 1, on)
    .filter((word) => word !== "if" && word !== "exists");
  return {
    name: `${unquoteName(name)} on ${table}`,
    hasSteps: false,
    calls: callsIn(words.slice(on)),
    firedBy: events.filter((event) => when.includes(event)).map((event) => `${event} ${table}`),
  };
}

/** @returns all code with several steps that a statement runs, such as `transfer()`. */
export function findSteps(caller: Routine | undefined, routines: Routines): string[] {
  if (caller === undefined || caller.name !== undefined) return [];
  const found = caller.hasSteps ? ["a DO block"] : [];
  const reached = new Set(caller.calls);
  for (const name of reached) {
    const routine = routines.get(name);
    if (routine?.hasSteps) found.push(`${name}()`);
    const triggers = routines.values().filter(({ firedBy }) => firedBy?.includes(name));
    for (const { calls } of routine === undefined ? triggers : [routine])
      for (const callee of calls) reached.add(callee);
  }
  return found;
}

function callsIn(words: readonly string[]): string[] {
  return [...new Set([...words.filter((_, i) => words[i + 1] === "(").map(unquoteName), ...writesIn(words)])];
}

function writesIn(words: readonly string[]): string[] {
  let target = "";
  return words.flatMap((word, i) => {
    const next = words[i + 1];
    if (word === "copy") return words.includes("stdin") ? `insert ${tableAt(words, i + 1)}` : [];
    if (word !== "merge" && !events.includes(word)) return [];
    // The actions of MERGE and of ON CONFLICT do not repeat their table.
    if (next === "into" || next === "from") target = tableAt(words, i + 2);
    else if (word === "update" && next !== "set") target = tableAt(words, i + 1);
    return `${word} ${target}`;
  });
}

/** The name of a table, without its schema. */
function tableAt(words: readonly string[], start: number): string {
  let at = words[start] === "only" ? start + 1 : start;
  while (words[at + 1] === ".") at += 2;
  return unquoteName(words[at] ?? "");
}

/** Any other token is its own word. */
function wordsInString(token: string): string[] {
  let words = [token];
  mapString(token, (contents) => {
    words = Array.from(tokenize(contents), ({ text }) => text);
    return contents;
  });
  return words;
}
