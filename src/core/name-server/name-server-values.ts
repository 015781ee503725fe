import { mebibyte } from "../base/units.ts";
import { requests, responseCodes } from "../broker/protocol/codes.ts";
import type { Fields } from "../broker/protocol/remoting.ts";
import { type RemotingResponse, refuse } from "../broker/protocol/remoting-server.ts";
import { toJson } from "../broker/state/entries.ts";

const charsMax = 2 * mebibyte;
/** Counts against the limit for each value, so that their number is bounded too. */
const overheadChars = 200;

/** The key-value store of a name server. It is kept in memory only. */
export class NameServerValues {
  private readonly namespaces = new Map<string, Map<string, string>>();
  private chars = 0;

  handle(code: number, { namespace = "", key = "", value = "" }: Fields): RemotingResponse {
    const values = this.namespaces.get(namespace) ?? new Map<string, string>();
    const known = values.get(key);
    if (code === requests.getValues)
      return values.size === 0
        ? refuse(responseCodes.notFound, `the namespace ${namespace} has no values`)
        : { body: toJson({ table: Object.fromEntries(values) }) };
    if (code === requests.getValue)
      return known === undefined
        ? refuse(responseCodes.notFound, `the namespace ${namespace} has no key ${key}`)
        : { fields: { value: known } };
    const sizeOf = (text: string | undefined): number =>
      text === undefined ? 0 : overheadChars + namespace.length + key.length + text.length;
    const next = code === requests.putValue ? value : undefined;
    const chars = this.chars - sizeOf(known) + sizeOf(next);
    if (chars > charsMax)
      return refuse(responseCodes.systemError, "this name server is full of values; delete unused ones");
    this.chars = chars;
    if (next === undefined) values.delete(key);
    else values.set(key, next);
    if (values.size === 0) this.namespaces.delete(namespace);
    else this.namespaces.set(namespace, values);
    return {};
  }
}
