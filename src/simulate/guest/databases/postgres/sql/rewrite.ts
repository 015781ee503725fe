/** Redirects the syntax that reaches the real clock or its timers. Functions are replaced in `catalog.ts`. */
import { Refusal } from "../protocol.ts";
import { pauseCall } from "./commands.ts";
import { withReport } from "./routines.ts";
import { isRedirected, observedSettings, storedName } from "./timeouts.ts";
import { mapString, splitStatements, type Token, tokenize, unquoteName } from "./tokens.ts";

/** What the code of a function may do that its caller's statement does not show. */
export type Trait = "listens" | "catches-deadlock" | "catches-lock-timeout";

export interface Rewritten {
  readonly sql: string;
  /** Such as `$1`. */
  readonly hasPlaceholder: boolean;
  /** One of `observedSettings`. */
  readonly changesSetting: boolean;
  readonly traits: ReadonlySet<Trait>;
}

/** `body` is the code of a function, and `dynamic` a string that it is about to execute. */
type Level = "query" | "body" | "dynamic";

const clockKeyword = /^(current_(timestamp|date|time)|localtime(stamp)?)$/;
const analyze = /^analy[sz]e$/;
const startsStatement = /^(|begin|then|else|loop)$/;
const neverWaits = /^(set|reset|show|begin|start|commit|end|rollback|abort|savepoint|release)$/;
const traitsByWord = new Map<string, Trait>([
  ["listen", "listens"],
  ["others", "catches-deadlock"],
  ["deadlock_detected", "catches-deadlock"],
  ["transaction_rollback", "catches-deadlock"],
  ["'40P01'", "catches-deadlock"],
  ["lock_not_available", "catches-lock-timeout"],
  ["'55P03'", "catches-lock-timeout"],
]);

/** Each is matched against a statement's tokens, joined by spaces, with every string reduced to a quote. */
const refusals: readonly (readonly [pattern: RegExp, feature: string])[] = [
  [/^alter system /, "ALTER SYSTEM"],
  [/^create subscription /, "replication"],
  [/^create tablespace /, "CREATE TABLESPACE"],
  [/^drop database .*\( force/, "DROP DATABASE WITH (FORCE)"],
  [/^copy (?!.* (stdin|stdout)\b).* (from|to) (program )?'/, "COPY with a file or a program"],
  [/^explain (\( [^)]*)?analy[sz]e (?!false|off)/, "EXPLAIN ANALYZE"],
  [/ tablesample (?!.* repeatable )/, "TABLESAMPLE without REPEATABLE"],
  [
    /^(create|alter) (or replace )?(function|procedure) .* set lock_timeout /,
    "lock_timeout as an attribute of a function",
  ],
];

/** Matches at least all SQL in which `rewrite` finds anything. The server applies it to dynamic SQL. */
export const notableSql =
  "current_(time|date)|localtime|_timeout|tcp_keepalives|check_interval|max_connections|synchronous_commit|analy[sz]e|tablesample|\\m(listen|exception|execute|copy|commit|rollback)\\M|create\\s+(or\\s+replace\\s+)?(subscription|function|procedure)|\\mdo\\s*(language|[$]|e?\\x27)";

/** @throws Refusal */
export function rewrite(sql: string, level: Level = "query", traits: Set<Trait> = new Set()): Rewritten {
  const statements = [...splitStatements(tokenize(sql))];
  let output = "";
  let copied = 0;
  const replace = (start: number, end: number, text: string): void => {
    output += sql.slice(copied, start) + text;
    copied = end;
  };
  let changesSetting = false;
  let isReportDue = false;
  for (const tokens of statements) {
    const words = tokens.map(({ text }) => text);
    const [{ start, text: command }, { end }] = [tokens[0], tokens.at(-1)] as [Token, Token];
    const outline = words.map((word) => (/^(e?'|\$.)/is.test(word) ? "'" : word)).join(" ");
    const [, refused] = refusals.find(([pattern]) => pattern.test(outline)) ?? [];
    if (refused !== undefined) throw new Refusal(refused, sql.slice(start, end));

    // A statement that waits or commits cannot be asked for its settings, so they are reported before it.
    if (isReportDue && (!neverWaits.test(command) || command === "commit" || command === "end"))
      replace(start, start, "call quorumlog_report_settings(true);");
    let isSetting = false;
    let dynamicEnd = -1;
    for (const [i, token] of tokens.entries()) {
      const at: Neighbour = (offset) => words[i + offset] ?? "";
      const trait = level === "query" ? undefined : traitsByWord.get(token.text);
      if (trait !== undefined) traits.add(trait);
      let text = clockReplacement(at) ?? settingReading(at) ?? verboseAnalyze(at, command) ?? token.text;
      const name = unquoteName(token.text).toLowerCase();
      if (observedSettings.includes(name) && isAssigned(at, outline)) {
        text = storedName(name);
        isSetting = true;
      } else if (isCode(at, command))
        text = mapString(withReport(words, i), (code) => rewrite(code, "body", traits).sql);
      else if (at(0) === "atomic" && at(-1) === "begin") text = withReport(words, i);
      else if (level === "body" && endsTransaction(at))
        text = pauseCall(text === "commit" ? "inner commit" : "inner abort") + text;
      else if (level === "body" && executesString(at)) {
        text = "execute quorumlog_rewrite((select ";
        dynamicEnd = expressionEnd(words, i + 1);
      }
      if (text !== token.text) replace(token.start, token.end, text);
      if (i === dynamicEnd) replace(token.end, token.end, ")::text)");
    }
    if (isSetting && level !== "query") replace(end, end, ";call quorumlog_report_settings(false)");
    changesSetting ||= isSetting;
    isReportDue = level === "query" && changesSetting && neverWaits.test(command);
  }
  const hasPlaceholder = statements.some((tokens) => tokens.some(({ text }) => text === "$"));
  return { sql: output + sql.slice(copied), hasPlaceholder, changesSetting, traits };
}

/** The text of a token, by its distance from the current one. Empty outside the statement. */
type Neighbour = (offset: number) => string;

function clockReplacement(at: Neighbour): string | undefined {
  // A function of the same name gives the column the same name.
  if (clockKeyword.test(at(0)) && at(-1) !== "." && at(-1) !== "as")
    return ` "${at(0)}"${at(1) === "(" ? "" : "()"}`;
  return undefined;
}

/** Only with VERBOSE does the server report whether it took a random sample. */
function verboseAnalyze(at: Neighbour, command: string): string | undefined {
  if (at(0) === "(" && analyze.test(at(-1)) && startsStatement.test(at(-2))) return "(verbose,";
  if (!analyze.test(at(0)) || at(-1) === "verbose" || at(1) === "verbose") return undefined;
  if (command === "vacuum") return at(-1) === "(" || at(-1) === "," ? "verbose, analyze" : "verbose analyze";
  return startsStatement.test(at(-1)) && at(1) !== "(" ? "analyze verbose" : undefined;
}

function settingReading(at: Neighbour): string | undefined {
  const differs = (name: string): boolean => isRedirected(name) || name === "max_connections";
  if (at(0) === "show" && at(-1) === "" && differs(unquoteName(at(1))))
    return `select quorumlog_setting('${unquoteName(at(1))}') as`;
  return at(0) === "current_setting" && differs(at(2).slice(1, -1)) ? "quorumlog_setting" : undefined;
}

/** COMMIT or ROLLBACK of PL/pgSQL, as opposed to a column of that name. */
function endsTransaction(at: Neighbour): boolean {
  const isLast = at(1) === "" || (at(1) === "and" && (at(2) === "chain" || at(3) === "chain"));
  return (at(0) === "commit" || at(0) === "rollback") && startsStatement.test(at(-1)) && isLast;
}

/** A column may have the name of a timeout too. */
function isAssigned(at: Neighbour, outline: string): boolean {
  const verb = at(-1) === "local" || at(-1) === "session" ? -2 : -1;
  return (
    (at(verb) === "set" || at(verb) === "reset") &&
    (startsStatement.test(at(verb - 1)) ||
      /\b(alter|create|replace) (role|user|database|function|procedure) /.test(outline))
  );
}

/** Whether a string in this position holds code, not data. */
function isCode(at: Neighbour, command: string): boolean {
  return at(-1) === "do" || at(-1) === "as" || (command === "do" && at(-2) === "language");
}

/** EXECUTE of PL/pgSQL, as opposed to that of a trigger or a privilege. */
function executesString(at: Neighbour): boolean {
  return (
    at(0) === "execute" && at(1) !== "on" && (startsStatement.test(at(-1)) || /^(query|in|for)$/.test(at(-1)))
  );
}

/** The index of the last word of the expression that EXECUTE takes. */
function expressionEnd(words: readonly string[], start: number): number {
  let depth = 0;
  for (const [i, word] of words.slice(start).entries()) {
    if (word === "(" || word === ")") depth += word === "(" ? 1 : -1;
    else if (depth === 0 && /^(into|using|loop)$/.test(word)) return start + i - 1;
  }
  return words.length - 1;
}
