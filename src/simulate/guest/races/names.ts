/** Names that stay the same whichever ids a run generates. */
import type { HttpRequest } from "./http-message.ts";

const scannedCharsMax = 100_000;
const idField = /(?:"id|_id|Id|ID)"\s*:\s*"([\w-]{6,64})"/g;

/** Such ids are constants, like those of the items of a menu. */
const plainWords = /^[A-Z]?[a-z_-]+([A-Z][a-z]{2,})*$/;

/** Whether a part of a path or a key looks like an id, not like a word. */
export function isId(text: string): boolean {
  if (/^\d+$/.test(text)) return true;
  // Such as addressLine1.
  if (/^[a-z]{3,}([A-Z][a-z]{2,})+\d$/.test(text)) return false;
  return (text.length >= 8 && /\d/.test(text)) || (text.length >= 16 && /[A-Z].*[A-Z].*[A-Z]/.test(text));
}

/** The ids that the service has returned in JSON. Some do not look like ids, such as ten random letters. */
export class GeneratedIds {
  private readonly ids = new Set<string>();
  /** The words of all requests. An id that the script has chosen is the same in every run. */
  private readonly sentWords = new Set<string>();

  learn(request: string, response: string): void {
    for (const word of request.slice(0, scannedCharsMax).split(/[^\w-]+/)) this.sentWords.add(word);
    for (const [, id = ""] of response.slice(0, scannedCharsMax).matchAll(idField))
      if (!this.sentWords.has(id) && !plainWords.test(id)) this.ids.add(id);
  }

  has(text: string): boolean {
    return this.ids.has(text);
  }
}

export function pathPattern(path: string, generatedIds?: GeneratedIds): string {
  return path
    .replace(/[?#].*/s, "")
    .replace(/[^/]+/g, (segment) => (isId(segment) || generatedIds?.has(segment) ? ":id" : segment));
}

/** Such as `POST /orders/:id/pay`. A GraphQL service has one path, so the first field of a mutation is added. */
export function routeOf({ method, path, body }: HttpRequest, generatedIds: GeneratedIds): string {
  const [, field] =
    /"query":\s*"(?:\s|\\n)*mutation\b[^{]*\{(?:\s|\\n)*(\w+)/.exec(body.toString("utf8", 0, 2_000)) ?? [];
  return `${method} ${pathPattern(path, generatedIds)}${field === undefined ? "" : ` ${field}`}`;
}

/** Such as `cart:*:items`. */
export function keyPattern(key: string): string {
  return key.replace(/[^:/|#{}]+/g, (part) => (/\d/.test(part) || isId(part) ? "*" : part));
}
