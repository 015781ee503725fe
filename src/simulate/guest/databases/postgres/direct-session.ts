import type { Micros } from "../../../../core/base/units.ts";
import type { QueryResult } from "../../protocol.ts";
import { clientName } from "../../run/timeline.ts";
import type { WaitListener } from "../database.ts";
import type { Link, Peer } from "./link.ts";
import {
  type Column,
  decodeColumns,
  decodeReport,
  encode,
  extendedQuery,
  FieldReader,
  type Message,
  MessageReader,
  message,
  protocolVersion,
} from "./messages.ts";
import type { Effect, PostgresPlan, SessionId } from "./protocol.ts";
import { superuser } from "./server/settings.ts";
import { timeoutNames } from "./sql/timeouts.ts";
import { decodeValue, encodeValue } from "./values.ts";

export type Schedule = (at: Micros, act: () => void) => void;

/** The service's limits are not meant for the test. */
const noTimeouts = Object.fromEntries(
  timeoutNames.filter((name) => name !== "deadlock_timeout").map((name) => [name, "0"]),
);

/** A session without a network or a disk, for the schema and for `query`. It runs one query at a time. */
export class DirectSession implements Peer {
  readonly host: string = clientName;
  readonly connection: string = clientName;
  isInTransaction = false;
  isClosed = false;
  onWait: WaitListener | undefined;
  /** The input of COPY FROM STDIN. */
  copyData: string | undefined;
  private readonly link: Link;
  private readonly id: SessionId;
  private readonly schedule: Schedule;
  private readonly reader = new MessageReader();
  /** The first ReadyForQuery answers the startup. */
  private isStarting = true;
  private columns: readonly Column[] = [];
  private rows: object[] = [];
  private result: QueryResult = { value: [] };
  private done: ((result: QueryResult) => void) | undefined;

  constructor(link: Link, { database = "postgres" }: PostgresPlan, schedule: Schedule) {
    this.link = link;
    this.schedule = schedule;
    this.id = link.register(this);
    const parameters = { ...noTimeouts, user: superuser, database, datestyle: "ISO" };
    link.open(this.id, { version: protocolVersion, parameters });
  }

  /** @param done gets the rows of the last statement that returns any columns. */
  query(sql: string, parameters: readonly unknown[], done: (result: QueryResult) => void): void {
    if (this.isClosed) return done(this.result);
    let messages = [message("Q", sql)];
    try {
      if (parameters.length > 0)
        messages = [...extendedQuery("", sql, parameters.map(encodeValue)), message("S")];
    } catch (error) {
      return done({ error: { message: `query: the parameters are invalid: ${(error as Error).message}` } });
    }
    this.done = done;
    this.result = { value: [] };
    this.send(messages);
  }

  close(): void {
    this.link.send({ type: "terminate", sessions: [this.id] });
  }

  apply(effect: Effect): void {
    const { link, id: session } = this;
    if (effect.type === "output")
      for (const received of this.reader.push(effect.bytes)) this.receive(received);
    else if (effect.type === "waits") this.onWait?.(link.connectionNames(effect.blockers));
    else if (effect.type === "sync") link.send({ type: "synced", session });
    else if (effect.type === "timer" && Number.isFinite(effect.at))
      this.schedule(effect.at, () => link.send({ type: "timer", session }));
    else if (effect.type === "closed") {
      this.isClosed = true;
      if ("value" in this.result) this.result = { error: { message: "The server closed the connection." } };
      this.complete();
    }
  }

  private send(messages: readonly Message[]): void {
    this.link.send({ type: "input", session: this.id, bytes: encode(messages) });
  }

  private receive({ type, body }: Message): void {
    if (type === "T") {
      this.columns = decodeColumns(body);
      this.rows = [];
      this.result = { value: this.rows };
    } else if (type === "D") {
      const values = new FieldReader(body).values();
      this.rows.push(
        Object.fromEntries(
          this.columns.map(({ name, typeId }, i) => [name, decodeValue(typeId, values[i] ?? null)]),
        ),
      );
    } else if (type === "E") {
      const { C = "", M = "" } = decodeReport(body);
      this.result = { error: { code: C, message: M } };
    } else if (type === "G")
      this.send(
        this.copyData === undefined
          ? [message("f", "a query has no input, so use INSERT")]
          : [message("d", Buffer.from(this.copyData)), message("c")],
      );
    else if (type === "Z") {
      this.isInTransaction = body.toString() !== "I";
      if (!this.isStarting) this.complete();
      this.isStarting = false;
    }
  }

  private complete(): void {
    const { done } = this;
    this.done = undefined;
    done?.(this.result);
  }
}
