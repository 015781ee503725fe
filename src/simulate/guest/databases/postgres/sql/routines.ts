/** Finds the functions and procedures whose statements a real server would interleave with other sessions. */
import { mapString, tokenize, unquoteName } from "./tokens.ts";

export interface Routine {
  /** Set if the statement defines it. Otherwise the statement runs it. */
  readonly name: string | undefined;
  /** Whether it takes several snapshots automatically. */
  readonly hasSteps: boolean;
  /** Every name that precedes a parenthesis. */
  readonly calls: readonly string[];
}

/** The latest definition of each name, in any schema and database. */
export type Routines = Map<string, Routine>;

const accessesRows = /\b(from|insert|update|merge|perform|execute|call(?! quorumlog_))\b/;

/** @param words of a statement that accesses rows or creates something. */
export function describeRoutine(words: readonly string[]): Routine | undefined {
  const isDefinition = /^create (or replace )?(function|procedure) /.test(words.slice(0, 5).join(" "));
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

/** @returns the code with several steps that a statement runs, such as `transfer()`. */
export function findSteps(caller: Routine | undefined, routines: Routines): string | undefined {
  if (caller === undefined || caller.name !== undefined) return undefined;
  if (caller.hasSteps) return "a DO block";
  const reached = new Set(caller.calls);
  for (const name of reached) {
    const routine = routines.get(name);
    if (routine?.hasSteps) return `${name}()`;
    for (const callee of routine?.calls ?? []) reached.add(callee);
  }
  return undefined;
}

function callsIn(words: readonly string[]): string[] {
  return [...new Set(words.filter((_, i) => words[i + 1] === "(").map(unquoteName))];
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
