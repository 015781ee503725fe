/** Records the statements of all kinds of database in the timeline. It has no effect on the run. */
import type { Socket } from "node:net";
import { inspect } from "node:util";
import { isUint8Array } from "node:util/types";
import { abridgedSql } from "../../databases/sql-text.ts";
import type { Host } from "../guest.ts";
import type { Statement } from "../protocol.ts";
import type { Timeline } from "../run/timeline.ts";

const textCharsMax = 1_000;
const valueCharsMax = 100;
const resultCharsMax = 300;
const parametersMax = 20;
const blockersMax = 8;

/** The statements of one connection. */
export class StatementLog {
  /** The host and the number of its connection, such as `app#2`. */
  readonly connection: string;
  private readonly timeline: Timeline;
  readonly host: string;
  readonly to: string;

  /** @param to a database host, or the name of a database file. */
  constructor(
    timeline: Timeline,
    host: string,
    to: string,
    connection: string = timeline.nameConnection(host),
  ) {
    this.timeline = timeline;
    this.host = host;
    this.to = to;
    this.connection = connection;
  }

  /** For a connection that a database host has accepted. */
  static accepted(
    { peers, timeline, name }: Host,
    { remoteAddress = "", remotePort = 0 }: Socket,
  ): StatementLog {
    const [caller = name] =
      [...peers].find(([, { ip }]) => ip === remoteAddress.replace("::ffff:", "")) ?? [];
    return new StatementLog(
      timeline,
      caller,
      name,
      timeline.nameConnection(caller, { port: remotePort, to: name }),
    );
  }

  /** @param sources the values that `text` and `parameters` stand for, if those are already truncated. */
  begin(
    text: string,
    parameters: readonly unknown[] = [],
    sources: readonly unknown[] = parameters,
  ): Statement {
    const { timeline, host, to, connection } = this;
    const shown = parameters
      .slice(0, parametersMax)
      .map((value) => shortened(formatValue(value), valueCharsMax));
    const isLong = text.length > textCharsMax;
    const statement: Statement = {
      kind: "statement",
      at: timeline.now(),
      host,
      to,
      connection,
      text: shortened(isLong ? abridgedSql(text) : text.trim(), textCharsMax),
      parameters: parameters.length > parametersMax ? [...shown, "…"] : shown,
    };
    const values = sources.flat().filter((value) => typeof value === "string" || isUint8Array(value));
    timeline.statement(statement, isLong ? [text, ...values] : values);
    timeline.onCall?.(statement, text, sources);
    return statement;
  }

  /** @param blockers the `connection` of each holder of the lock. */
  waits(statement: Statement, blockers: readonly string[]): void {
    statement.blockers = [...new Set([...(statement.blockers ?? []), ...blockers])].slice(0, blockersMax);
  }

  succeeded(statement: Statement, result: string): void {
    statement.end = { at: this.timeline.now(), result: shortened(result, resultCharsMax), isError: false };
  }

  failed(statement: Statement, error: string): void {
    statement.end = { at: this.timeline.now(), result: shortened(error, resultCharsMax), isError: true };
  }
}

/** A parameter, a reply or rows on one line. */
export function formatValue(value: unknown): string {
  return inspect(value, {
    breakLength: Number.POSITIVE_INFINITY,
    compact: true,
    customInspect: false,
    maxArrayLength: 10,
    maxStringLength: valueCharsMax,
  });
}

function shortened(text: string, charsMax: number): string {
  // A slice alone would keep the whole text in memory.
  return text.length > charsMax ? [...text.slice(0, charsMax), "…"].join("") : text;
}
