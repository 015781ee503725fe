/** Finds the statements that explain another: the other side of a race, a replacing write, the life of a key. */
import type { Micros } from "../../core/base/units.ts";
import type { Statement } from "../guest/protocol.ts";
import { keyPattern } from "../keys.ts";
import type { Span, Spans } from "../spans.ts";
import type { Step } from "../steps.ts";

const precedingMax = 3;
/** Bounds the search for a race, which is quadratic. */
const candidatesMax = 200;
const sqlWrite = /^(insert|update|delete|merge|replace)\b|^with\b.*\b(insert|update|delete)\b/is;
const redisWrite =
  /^(P?SET(EX|NX)?|GET(SET|DEL)|[HM]SET(NX)?|[HX]?DEL|UNLINK|H?(IN|DE)CR\w*|APPEND|[LR]PUSH|[SXZ]ADD|[LSZ]REM|EVAL\w*) /;
/** Its group is what it writes: a key, or a field of a hash. */
const redisReplacement = /^(?:P?SET(?:EX)? |GETSET |GETDEL |DEL |UNLINK |H(?:M?SET|DEL) (?=(\S+ \S+)))(\S+)/;
const setsExpiry = /^(P?SETEX|P?EXPIRE(AT)?|EVAL\w*|(SET|GETEX) .* [EP]X(AT)?) /i;

function statementOf({ event }: Step): Statement | undefined {
  return event.kind === "statement" ? event : undefined;
}

function hadEffect({ end }: Statement): boolean {
  return end !== undefined && !end.isError && !/^(null|(UPDATE|DELETE|INSERT 0) 0)$/.test(end.result);
}

export function isWrite(step: Step): boolean {
  const statement = statementOf(step);
  if (statement === undefined) return false;
  return hadEffect(statement) && (sqlWrite.test(statement.text) || redisWrite.test(statement.text));
}

/** The last of `among` that waited for a lock, and what both sides did before it. */
export function lastWait(steps: readonly Step[], among: readonly Step[]): Step[] {
  const waiter = among.findLast((step) => statementOf(step)?.blockers !== undefined);
  if (waiter === undefined) return [];
  const earlier = steps.slice(0, steps.indexOf(waiter) + 1);
  return [statementOf(waiter)?.connection, statementOf(waiter)?.blockers?.[0]].flatMap((connection) =>
    earlier.filter((step) => statementOf(step)?.connection === connection).slice(-precedingMax),
  );
}

/** Of the writes in `among`, the last two whose transactions overlap. */
export function lastRace(spans: Spans, among: readonly Step[]): Step[] {
  const writes = new Map<Span | undefined, Step>(among.filter(isWrite).map((step) => [spans.of(step), step]));
  const transactions = [...writes].filter(([span]) => span?.kind === "transaction");
  for (const [span, write] of transactions.slice(-candidatesMax).reverse()) {
    const other = span && spans.overlapping(span).findLast((one) => writes.has(one));
    if (other !== undefined) return [write, writes.get(other) ?? write];
  }
  return [];
}

/** The first and the last write to what `read` has read, before its reply arrives at `until`. */
export function writesDuring(steps: readonly Step[], read: Step, until: Micros): Step[] {
  const { to, text = "", parameters = [] } = statementOf(read) ?? {};
  const [, table, key] = /^select\b.*?\bfrom\s+([^\s(),;]+)|^[HM]?GET\w* (\S+)/is.exec(text) ?? [];
  const source = table ?? key;
  if (source === undefined) return [];
  const pattern = keyPattern(source);
  const writes = steps.filter((step) => {
    const write = statementOf(step);
    if (write === undefined || write.to !== to || step.at <= read.at || step.at >= until) return false;
    const sharesValue =
      parameters.length === 0 || parameters.some((value) => write.parameters.includes(value));
    return sharesValue && pattern.test(write.text) && isWrite(step);
  });
  return [...writes.slice(0, 1), ...writes.slice(-1)];
}

/** The next write to the same Redis key, or the next execution of the same update for the same rows. */
export function nextWrite(steps: readonly Step[], write: Step): Step | undefined {
  const target = targetOf(write);
  if (target === undefined) return undefined;
  return steps.slice(steps.indexOf(write) + 1).find((step) => targetOf(step) === target && isWrite(step));
}

function targetOf(step: Step): string | undefined {
  const statement = statementOf(step);
  if (statement === undefined) return undefined;
  const { to, text, parameters } = statement;
  const [, field, key] = redisReplacement.exec(text) ?? [];
  if (key !== undefined) return `${to} ${field ?? key}`;
  // An upsert usually names its key first.
  if (/^(insert or )?replace\b|^insert\b.*\bdo update\b/is.test(text))
    return `${to} ${text} ${parameters[0]}`;
  const [, head, condition = ""] = /^(update\b.*?)(\bwhere\b.*)?$/is.exec(text) ?? [];
  if (head === undefined) return undefined;
  let position = head.split("?").length;
  const rows = condition.replace(/\$(\d+)|\?/g, (_, n) => parameters[Number(n ?? position++) - 1] ?? "");
  return `${to} ${head.replace(/'(?:[^']|'')*'|\d+/g, "")} ${rows}`;
}

export interface Expiry {
  /** The command that set the key's time to live. */
  readonly set: Step | undefined;
  readonly expiry: Step;
  /** The next one to do so. */
  next?: Step;
}

export function expiries(steps: readonly Step[]): Expiry[] {
  const found: Expiry[] = [];
  const latest = new Map<string, { set?: Step; expired?: Expiry }>();
  for (const step of steps) {
    const { event } = step;
    if (event.kind === "note" && event.expired !== undefined) {
      const name = `${event.host} ${event.expired}`;
      const expired = { set: latest.get(name)?.set, expiry: step };
      found.push(expired);
      latest.set(name, { expired });
    } else if (event.kind === "statement" && setsExpiry.test(event.text) && hadEffect(event)) {
      const [, scriptKey, key] =
        /^(?:EVAL\w* (?:"(?:[^"\\]|\\.)*"|\S+) \d+ (\S+)|\S+ (\S+))/.exec(event.text) ?? [];
      const name = `${event.to} ${scriptKey ?? key}`;
      const { expired, set } = latest.get(name) ?? {};
      // A script may only read or release the key, so it does not displace a plain command.
      if (scriptKey !== undefined && (event.end?.result === "0" || set?.text.includes(": EVAL") === false))
        continue;
      if (expired !== undefined) expired.next = step;
      latest.set(name, { set: step });
    }
  }
  return found;
}
