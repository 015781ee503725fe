/**
 * Makes the functions, procedures and triggers whose statements a real server would interleave with other sessions
 * report that they run. The server then shows every way of reaching them: a view, a default, a cascade or dynamic SQL.
 */
import { mapString, tokenize, unquoteName } from "./tokens.ts";

const accessesRows =
  /\b((?<!distinct |extract \w+ )from|insert|update|merge|perform|execute|call(?! quorumlog_))\b/;
/** The rest of a statement that changes only rights or definitions, in which those words mean something else. */
const definition = /\b(grant|revoke|alter|drop|create (or replace )?(trigger|policy))\b.*/;

/**
 * @param words of a statement.
 * @param at the index of its code: a string, or the word `atomic`.
 * @returns that word, with a call of `quorumlog_runs` if the code takes several snapshots.
 */
export function withReport(words: readonly string[], at: number): string {
  const word = words[at] ?? "";
  const name = words[at - 1] === "as" || word === "atomic" ? definedName(words) : "a DO block";
  // These use the snapshot of the statement that calls them.
  if (name === undefined || words.includes("stable") || words.includes("immutable")) return word;
  const call = `quorumlog_runs('${name.replaceAll("'", "''")}')`;
  if (word === "atomic") return hasSteps(words.slice(at)) ? `atomic select ${call};` : word;
  const isSql = words.some((one, i) => one === "language" && /^["']?sql["']?$/i.test(words[i + 1] ?? ""));
  return mapString(word, (code) => {
    const tokens = [...tokenize(code)];
    if (!hasSteps(tokens.map(({ text }) => text))) return code;
    if (isSql) return `select ${call};${code}`;
    const end = tokens.find(({ text }) => text === "begin")?.end;
    // PERFORM would set FOUND.
    return end === undefined ? code : `${code.slice(0, end)} if ${call} then end if;${code.slice(end)}`;
  });
}

/** Such as `transfer()`, without its schema. Inside a block, other words may precede the definition. */
function definedName(words: readonly string[]): string | undefined {
  const start = words.findIndex(
    (word, i) => /^(function|procedure)$/.test(word) && /^(create|replace)$/.test(words[i - 1] ?? ""),
  );
  return start < 0 ? undefined : `${unquoteName(words[words.indexOf("(", start) - 1] ?? "")}()`;
}

function hasSteps(code: readonly string[]): boolean {
  // A tool may define a routine again from the text that the server has stored.
  if (code.includes("quorumlog_runs")) return false;
  const text = code.filter((word) => /^[\w;]+$/.test(word)).join(" ");
  const steps = text
    .split(";")
    .filter((statement) => accessesRows.test(statement.replace(definition, ""))).length;
  return steps > (code.includes("loop") ? 0 : 1);
}
