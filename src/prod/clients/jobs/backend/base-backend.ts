import { EventEmitter } from "node:events";
import type { QueueBaseOptions, WorkerOptions } from "bullmq";
import type { Texts } from "../../../../core/jobs/client/reply.ts";
import type { JobState, WriteArgument, WriteName, WriteResult } from "../../../../core/jobs/format/calls.ts";
import type { CallTexts } from "../../../../core/jobs/format/command.ts";
import { queueNameMax } from "../../../../core/jobs/format/limits.ts";
import type {
  Page,
  Range,
  ReadArgument,
  ReadName,
  ReadResult,
} from "../../../../core/jobs/format/queries.ts";
import type { Connection } from "../connection.ts";
import type { Subject } from "../errors.ts";

export type BackendOptions = Partial<QueueBaseOptions<unknown> & WorkerOptions<unknown>>;

type PagedName = "ids" | "logs" | "children" | "schedulers" | "clients";
type RowOf<Name extends PagedName> = ReadResult<Name> extends Page<infer Row> ? Row : never;

const same = <T>(value: T): T => value;

export const stateOf = (type: string): JobState => (type === "wait" ? "waiting" : type) as JobState;

/** BullMQ's callers pass bounds as strings, fractions and Infinity. */
export function rangeOf(start: number, end: number, isAscending: boolean): Range {
  const bound = (value: number): number => Math.max(-(2 ** 40), Math.min(2 ** 40, Math.trunc(Number(value))));
  return { start: bound(start), end: bound(end), isAscending: Boolean(isAscending) };
}

/**
 * The first layer of BullMQ's `IQueueBackend`: the names of one queue, and its calls to the program. The interface has
 * 85 methods, so the classes that extend this one add the reads, the producers' calls and the workers' in turn.
 */
export class BaseBackend extends EventEmitter {
  /** Applications store it in references to parents. */
  readonly qualifiedName: string;
  readonly keys: Record<string, string> = {};
  protected readonly connection: Connection;
  protected readonly options: BackendOptions;
  protected readonly prefix: string;

  constructor(connection: Connection, name: string, options: BackendOptions) {
    super();
    this.connection = connection;
    this.options = options;
    this.prefix = options.prefix ?? "bull";
    this.qualifiedName = `${this.prefix}:${name}`;
    if (this.qualifiedName.length > queueNameMax)
      throw new RangeError(
        `A queue's name and prefix may have ${queueNameMax - 1} characters together, not ${this.qualifiedName.length - 1}.`,
      );
  }

  toKey(type: string): string {
    return `${this.qualifiedName}:${type}`;
  }

  /** A prefix may contain colons, and so may the id of a scheduler's job. A queue's name cannot. */
  parseNodeKey(key: string): { prefix: string; queueName: string; id: string } {
    const parts = key.split(":");
    const prefixParts = key.startsWith(`${this.prefix}:`) ? this.prefix.split(":").length : Number.NaN;
    const idParts = parts.length - prefixParts - 1;
    const nameAt = idParts === 1 || idParts === 3 ? prefixParts : parts.length - 2;
    return {
      prefix: parts.slice(0, nameAt).join(":"),
      queueName: parts[nameAt] ?? "",
      id: parts.slice(nameAt + 1).join(":"),
    };
  }

  /** BullMQ splits the list of clients at spaces. */
  clientName(suffix = ""): string {
    return `${encodeURIComponent(this.prefix)}:${Buffer.from(this.qualifiedName.slice(this.prefix.length + 1)).toString("base64")}${suffix}`;
  }

  protected write<Name extends WriteName>(
    name: Name,
    argument: WriteArgument<Name>,
    subject: Subject = { command: name },
    texts?: CallTexts,
  ): Promise<WriteResult<Name>> {
    return this.connection.write({ name, queue: this.qualifiedName, argument, texts }, subject, same);
  }

  protected read<Name extends ReadName>(name: Name, argument: ReadArgument<Name>): Promise<ReadResult<Name>> {
    return this.connection.read(name, this.qualifiedName, argument, same);
  }

  /** Reads a range, in as many pages as it takes. */
  protected async readPages<Name extends PagedName, Value>(
    name: Name,
    argument: ReadArgument<Name>,
    convert: (row: RowOf<Name>, texts: Texts) => Value,
  ): Promise<{ total: number; rows: Value[] }> {
    const rows: Value[] = [];
    for (let { range } = argument; ;) {
      const { total, rest } = await this.connection.read(
        name,
        this.qualifiedName,
        { ...argument, range },
        (page, texts) => {
          for (const row of page.rows) rows.push(convert(row as RowOf<Name>, texts));
          return page;
        },
      );
      if (rest === undefined) return { total, rows };
      range = rest;
    }
  }
}
