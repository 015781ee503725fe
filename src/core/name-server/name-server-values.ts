import { runTask, type Task, wait } from "../base/task.ts";
import { mebibyte } from "../base/units.ts";
import { requests, responseCodes } from "../broker/protocol/codes.ts";
import type { Fields, RemotingCommand } from "../broker/protocol/remoting.ts";
import {
  outcomeUnknown,
  type RemotingResponse,
  type Reply,
  refuse,
} from "../broker/protocol/remoting-server.ts";
import { toJson } from "../broker/state/entries.ts";
import { type Disk, type DiskLock, isFull } from "../io/disk.ts";
import { asFault, rethrowBug } from "../io/faults.ts";
import { replaceFile } from "../io/replace-file.ts";
import { readWholeFile } from "../io/small-file.ts";
import { decodeValues, encodeValues, type Namespaces } from "./values-file.ts";

const charsMax = 2 * mebibyte;
/** Counts against the limit for each value, so that their number is bounded too. */
const overheadChars = 200;
export const valueRequestsMax = 256;

/** Where a name server stores its key-value pairs. */
export interface ValuesLocation {
  readonly disk: Disk;
  readonly directory: string;
  readonly name: string;
}

type Request = Pick<RemotingCommand, "code" | "fields">;

/**
 * The key-value store of a name server. It acknowledges a change once its file is synced. The file is first read
 * when a request needs it, so that no fault of the disk affects the routes.
 */
export class NameServerValues {
  private readonly location: ValuesLocation | undefined;
  /** What the file held after the last request. Undefined before the first, and after a failed write. */
  private namespaces: Namespaces | undefined;
  /** In the order of arrival. The first is in progress. */
  private readonly pending: { readonly request: Request; readonly reply: Reply }[] = [];

  /** @param location without one, every change is refused. */
  constructor(location: ValuesLocation | undefined) {
    this.location = location;
  }

  handle({ code, fields }: Request, reply: Reply): void {
    if (this.pending.length >= valueRequestsMax)
      return reply(
        refuse(responseCodes.systemBusy, "too many key-value requests wait for the disk; try again"),
      );
    if (this.pending.push({ request: { code, fields }, reply }) === 1) this.serveNext();
  }

  private serveNext(): void {
    const [next] = this.pending;
    if (next === undefined) return;
    const { request, reply } = next;
    runTask(this.serve(request), (error, response) => {
      this.pending.shift();
      reply.guard(() => {
        rethrowBug(error);
        reply(
          response ??
            refuse(responseCodes.systemError, `cannot use the file at kvConfigPath: ${error?.message}`),
        );
      })();
      this.serveNext();
    });
  }

  private *serve(request: Request): Task<RemotingResponse> {
    const { location } = this;
    if (request.code === requests.getValue || request.code === requests.getValues) {
      this.namespaces ??= location === undefined ? new Map() : yield* load(location);
      return lookUp(this.namespaces, request);
    }
    if (location === undefined)
      return refuse(responseCodes.systemError, "this name server has no file for values; set kvConfigPath");
    const { disk, directory } = location;
    yield* wait<void>((done) => disk.makeDirectory(directory, done));
    const lock = yield* wait<DiskLock>((done) => disk.lock(directory, done));
    try {
      return yield* this.change(location, request);
    } finally {
      // The change stands even if the lock cannot be removed.
      yield* wait<void>((done) => lock.release(() => done(undefined, undefined)));
    }
  }

  /** It reads the file again, so that two name servers that were given the same one lose nothing. */
  private *change(location: ValuesLocation, { code, fields }: Request): Task<RemotingResponse> {
    const { namespace = "", key = "", value = "" }: Fields = fields;
    const namespaces = yield* load(location);
    const values = namespaces.get(namespace) ?? new Map<string, string>();
    if (code === requests.putValue) namespaces.set(namespace, values.set(key, value));
    else if (values.delete(key) && values.size === 0) namespaces.delete(namespace);
    if (code === requests.putValue && charsOf(namespaces) > charsMax)
      return refuse(responseCodes.systemError, "this name server is full of values; delete unused ones");
    this.namespaces = undefined;
    try {
      yield* replaceFile(location.disk, location.directory, location.name, encodeValues(namespaces));
    } catch (error) {
      if (isFull(error)) throw error;
      return outcomeUnknown(`cannot write the file at kvConfigPath: ${asFault(error).message}`);
    }
    this.namespaces = namespaces;
    return {};
  }
}

function* load({ disk, directory, name }: ValuesLocation): Task<Namespaces> {
  const bytes = yield* readWholeFile(disk, `${directory}/${name}`);
  return bytes === undefined ? new Map() : decodeValues(bytes);
}

function lookUp(
  namespaces: Namespaces,
  { code, fields: { namespace = "", key = "" } }: Request,
): RemotingResponse {
  const values = namespaces.get(namespace);
  if (code === requests.getValues)
    return values === undefined
      ? refuse(responseCodes.notFound, `the namespace ${namespace} has no values`)
      : { body: toJson({ table: Object.fromEntries(values) }) };
  const value = values?.get(key);
  return value === undefined
    ? refuse(responseCodes.notFound, `the namespace ${namespace} has no key ${key}`)
    : { fields: { value } };
}

function charsOf(namespaces: Namespaces): number {
  let chars = 0;
  for (const [namespace, values] of namespaces)
    for (const [key, value] of values) chars += overheadChars + namespace.length + key.length + value.length;
  return chars;
}
