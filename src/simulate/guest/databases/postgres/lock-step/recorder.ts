import { decodeColumns, decodeReport, FieldReader, type Message } from "../messages.ts";
import type { Effect, SessionId } from "../protocol.ts";
import type { Request } from "./requests.ts";

const rowsMax = 3;
const tagsMax = 5;
const valueBytesMax = 200;
/** A report searches a parameter for the ids that a failure names. */
const parameterBytesMax = 1_048_576;

/** Derives the statement log of one session from its messages. */
export class Recorder {
  private readonly emit: (effect: Effect) => void;
  private request: Request | undefined;
  private isLogged = false;
  private rows: string[] = [];
  private results: string[] = [];

  constructor(emit: (effect: Effect) => void) {
    this.emit = emit;
  }

  /** The latest statement. */
  get sql(): string {
    return this.request?.statement?.text ?? "";
  }

  /** A statement that is only prepared is logged if it waits or fails. */
  begin(request: Request): void {
    if (request.statement === undefined && request.executes !== true) return;
    this.request = request;
    this.isLogged = false;
    this.rows = [];
    this.results = [];
    if (request.executes === true) this.log();
  }

  waits(blockers: readonly SessionId[]): void {
    this.log();
    this.emit({ type: "waits", blockers });
  }

  observe({ type, body }: Message): void {
    const statement = this.request?.statement;
    if (type === "T" && statement !== undefined)
      statement.columns = decodeColumns(body).map(({ name }) => name);
    else if (type === "D" && this.rows.length < rowsMax) {
      const values = new FieldReader(body).values();
      this.rows.push(
        `(${values.map((value, i) => `${statement?.columns?.[i] ?? i + 1}=${preview(value)}`).join(", ")})`,
      );
    } else if ("CIs".includes(type)) {
      const tag = type === "C" ? new FieldReader(body).text() : type === "s" ? "more rows after" : "empty";
      const isEvident = this.rows.length > 0 && tag === `SELECT ${this.rows.length}`;
      const result = [...(isEvident ? [] : [tag.replace(/^SELECT 0$/, "no rows")]), ...this.rows.splice(0)];
      this.results = [...this.results, result.join(" ")].slice(-tagsMax);
      this.emit({ type: "result", text: this.results.join("; "), isError: false });
    } else if (type === "E") {
      const { V, C, M } = decodeReport(body);
      this.log();
      this.emit({ type: "result", text: `${V} ${C}: ${M}`, isError: true });
    }
  }

  /** The session ends in a transaction, or by the server's decision. */
  ended(reason: string): void {
    this.emit({ type: "statement", text: "(end of session)", parameters: [] });
    this.emit({ type: "result", text: reason, isError: true });
  }

  private log(): void {
    if (this.isLogged) return;
    this.isLogged = true;
    const parameters = this.request?.parameters?.map((value) => preview(value, parameterBytesMax)) ?? [];
    this.emit({ type: "statement", text: this.request === undefined ? "(connect)" : this.sql, parameters });
  }
}

function preview(value: Buffer | null, textBytesMax = valueBytesMax): string | number | null {
  if (value === null) return null;
  const head = value.subarray(0, valueBytesMax);
  const text = head.includes(0) ? `\\x${head.toString("hex")}` : value.toString("utf8", 0, textBytesMax);
  return `${Number(text)}` === text ? Number(text) : text;
}
