/** A request that is sent again returns new ids. Later requests of the script then have to use those. */
import { cellsOf } from "./effects.ts";
import type { HttpRequest } from "./http-message.ts";
import { timeLike } from "./times.ts";

/** A shorter value is replaced only in a path, and in a field that is named like an id. */
const distinctChars = 8;

export class Substitutions {
  private readonly values = new Map<string, string>();

  /** Takes the bodies of two responses to the same request. */
  learn(recorded: string, present: string): void {
    const fieldsOf = (body: string): Map<string, string> => new Map(cellsOf({ table: "", cells: { body } }));
    const now = fieldsOf(present);
    for (const [path, value] of fieldsOf(recorded)) {
      const [old, next] = [value, now.get(path) ?? value].map((json) => json.replace(/^"|"$/g, "")) as [
        string,
        string,
      ];
      const isId = old.length >= distinctChars || /^body$|id$/i.test(path);
      if (old !== next && isId && !timeLike.test(value) && /^[\w.-]+$/.test(old)) this.values.set(old, next);
    }
  }

  apply(request: HttpRequest): HttpRequest {
    if (this.values.size === 0) return request;
    const replaced = (text: string, shortIds: RegExp | undefined): string => {
      const long = text.replace(/[\w.-]{8,}/g, (word) => this.values.get(word) ?? word);
      return shortIds === undefined ? long : long.replace(shortIds, (word) => this.values.get(word) ?? word);
    };
    const body = replaced(request.body.toString("latin1"), /(?<=id"\s*:\s*"?|id=)\w{1,7}\b/gi);
    return {
      ...request,
      path: replaced(request.path, /(?<=\/|id=)\w{1,7}(?=$|[/?&])/gi),
      headers: request.headers.map(([name, value]) => [name, replaced(value, undefined)]),
      body: Buffer.from(body, "latin1"),
    };
  }
}
