/** Names that stay the same whichever ids a run generates. */
import type { HttpRequest } from "./http-message.ts";

/** Whether a part of a path or a key looks like an id, not like a word. */
export function isId(text: string): boolean {
  if (/^\d+$/.test(text)) return true;
  // Such as addressLine1.
  if (/^[a-z]{3,}([A-Z][a-z]{2,})+\d$/.test(text)) return false;
  return (text.length >= 8 && /\d/.test(text)) || (text.length >= 16 && /[A-Z].*[A-Z].*[A-Z]/.test(text));
}

export function pathPattern(path: string): string {
  return path.replace(/[?#].*/s, "").replace(/[^/]+/g, (segment) => (isId(segment) ? ":id" : segment));
}

/** Such as `POST /orders/:id/pay`. A GraphQL service has one path, so the first field of a mutation is added. */
export function routeOf({ method, path, body }: HttpRequest): string {
  const [, field] =
    /"query":\s*"(?:\s|\\n)*mutation\b[^{]*\{(?:\s|\\n)*(\w+)/.exec(body.toString("utf8", 0, 2_000)) ?? [];
  return `${method} ${pathPattern(path)}${field === undefined ? "" : ` ${field}`}`;
}

/** Such as `cart:*:items`. */
export function keyPattern(key: string): string {
  return key.replace(/[^:/|#{}]+/g, (part) => (/\d/.test(part) || isId(part) ? "*" : part));
}
