/** Redirects the syntax that reaches the real clock or its timers. Functions are replaced in `catalog.ts`. */
import { Refusal } from "../protocol.ts";
import { isTimeout, storedName } from "./timeouts.ts";
import { mapString, splitStatements, type Token, tokenize } from "./tokens.ts";

/** What the code of a function may do that its caller's statement does not show. */
export type Trait = "listens" | "catches-deadlock" | "catches-lock-timeout";

export interface Rewritten {
  readonly sql: string;
  /** The first word of each statement. */
  readonly commands: readonly string[];
  /** Such as `$1`. */
  readonly hasPlaceholder: boolean;
  readonly setsTimeout: boolean;
  readonly traits: ReadonlySet<Trait>;
}

/** `body` is the code of a function, and `dynamic` a string that it executes, which may be only a fragment. */
type Level = "query" | "body" | "dynamic";

const clockKeyword = /^(current_(timestamp|date|time)|localtime(stamp)?)$/;
const clockLiteral = /^'(now|today|tomorrow|yesterday)(?:\(\))?'$/i;
const dayOffsets: Readonly<Record<string, number>> = { yesterday: -1, today: 0, tomorrow: 1 };
const timeType = /^(timestamp(tz)?|date|time(tz)?)$/;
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

/** @throws Refusal */
export function rewrite(sql: string, level: Level = "query", traits: Set<Trait> = new Set()): Rewritten {
  const statements = splitStatements(tokenize(sql));
  let output = "";
  let copied = 0;
  const replace = (start: number, end: number, text: string): void => {
    output += sql.slice(copied, start) + text;
    copied = end;
  };
  let setsTimeout = false;
  let isReportDue = false;
  for (const tokens of statements) {
    const words = tokens.map(({ text }) => text);
    const [{ start, text: command }, { end }] = [tokens[0], tokens.at(-1)] as [Token, Token];
    const outline = words.map((word) => (/^(e?'|\$.)/is.test(word) ? "'" : word)).join(" ");
    const [, refused] = refusals.find(([pattern]) => pattern.test(outline)) ?? [];
    if (refused !== undefined) throw new Refusal(refused, sql.slice(start, end));

    // A statement that waits cannot be asked for its timeouts, so they are reported before it.
    if (isReportDue && !neverWaits.test(command))
      replace(start, start, "call quorumlog_report_timeouts(true);");
    let isSetting = false;
    for (const [i, token] of tokens.entries()) {
      const at: Neighbour = (offset) => words[i + offset] ?? "";
      const trait = level === "query" ? undefined : traitsByWord.get(token.text);
      if (trait !== undefined) traits.add(trait);
      let text = clockReplacement(at) ?? timeoutReading(at) ?? token.text;
      const name = unquoted(token.text);
      if (isTimeout(name) && isAssigned(at, outline)) {
        text = storedName(name);
        isSetting = true;
      } else if (isCode(at, command, level)) {
        const isDynamic = at(-1) === "execute" || at(-2) === "format";
        text = mapString(text, (code) => {
          const inner = rewrite(code, isDynamic ? "dynamic" : "body", traits);
          isSetting ||= isDynamic && inner.setsTimeout;
          return inner.sql;
        });
      }
      if (text !== token.text) replace(token.start, token.end, text);
    }
    if (isSetting && level === "body") replace(end, end, ";call quorumlog_report_timeouts(false)");
    setsTimeout ||= isSetting;
    isReportDue = level === "query" && setsTimeout && neverWaits.test(command);
  }
  const commands = statements.map(([first]) => first?.text ?? "");
  const hasPlaceholder = statements.some((tokens) => tokens.some(({ text }) => text === "$"));
  return { sql: output + sql.slice(copied), commands, hasPlaceholder, setsTimeout, traits };
}

/** The text of a token, by its distance from the current one. Empty outside the statement. */
type Neighbour = (offset: number) => string;

function unquoted(identifier: string): string {
  return identifier.startsWith('"') ? identifier.slice(1, -1) : identifier;
}

function clockReplacement(at: Neighbour): string | undefined {
  // A function of the same name gives the column the same name.
  if (clockKeyword.test(at(0)) && at(-1) !== "." && at(-1) !== "as")
    return ` "${at(0)}"${at(1) === "(" ? "" : "()"}`;
  if (timeType.test(at(0)) && clockLiteral.test(at(1))) return "";
  // The four words of `timestamp with time zone 'now'`.
  if ([1, 2, 3, 4].some((n) => at(n - 1) === "zone" && timeType.test(at(n - 4)) && clockLiteral.test(at(n))))
    return "";
  const [, word] = clockLiteral.exec(at(0)) ?? [];
  if (word === undefined) return undefined;
  const days = dayOffsets[word.toLowerCase()];
  const value = days === undefined ? " now()" : `("current_date"() + ${days})`;
  if (timeType.test(at(-1))) return `${value}::${at(-1)}`;
  if (at(-1) === "zone" && timeType.test(at(-4)))
    return `${value}::${at(-4)}${at(-3) === "with" ? "tz" : ""}`;
  const isCast = (offset: number): boolean =>
    (at(offset) === "::" || (at(offset) === "as" && at(-2) === "cast")) && timeType.test(at(offset + 1));
  // TypeORM and old dumps write ('now'::text)::date.
  const isCastLater = at(2) === "text" && isCast(at(3) === ")" ? 4 : 3);
  return isCast(1) || isCastLater || /^[<>]=?$/.test(at(-1)) ? value : undefined;
}

function timeoutReading(at: Neighbour): string | undefined {
  if (at(0) === "show" && at(-1) === "" && isTimeout(unquoted(at(1))))
    return `select quorumlog_timeout('${unquoted(at(1))}') as`;
  return at(0) === "current_setting" && isTimeout(at(2).slice(1, -1)) ? "quorumlog_timeout" : undefined;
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
function isCode(at: Neighbour, command: string, level: Level): boolean {
  if (at(-1) === "do" || at(-1) === "as" || (command === "do" && at(-2) === "language")) return true;
  return level !== "query" && (at(-1) === "execute" || (at(-2) === "format" && at(-3) === "execute"));
}
