/** What the name of a field, or a path, says about a value. */
import { decoded, pathOf } from "./exchange.ts";

/** Where a value occurs in a request or a response. */
export interface Slot {
  /** The key, parameter or header. A segment of a path is called `id`. */
  readonly name: string;
  /** What encloses it: the parent key, or the collection in the path. */
  readonly owner: string;
}

const idWord = /^(id|pk|uuid|uid|key|slug|code|ref|token|cursor|number|version|revision|rev|etag)$/;
/** Keys that wrap a result without saying what it is. */
const envelope = /^(data|result|row|record|node|edge|payload|body|value|attribute|input|variable|where)$/;

/** `lineItemIds` and `line_items[0][id]` both have the words line, item and id. */
function wordsOf(name: string): string[] {
  const words =
    name
      .replace(/([a-z\d])([A-Z])/g, "$1 $2")
      .toLowerCase()
      .match(/[a-z]+/g) ?? [];
  return words.map((word) => word.replace(/ies$/, "y").replace(/(?<=ss|x|ch|sh)es$|(?<!s)s$/, ""));
}

export function isIdName(name: string): boolean {
  const words = wordsOf(name);
  return idWord.test(words.at(-1) ?? "") && words.join(" ") !== "page number";
}

export function isCsrfName(name: string): boolean {
  return /[cx]srf|authenticity|verificationtoken|^_token$/i.test(name);
}

/** What a value identifies: `order` for `orderId`, for `order`, and for `id` in `orders`. */
export function entityOf({ name, owner }: Slot): string {
  const words = wordsOf(name);
  if (isIdName(name)) words.pop();
  return words.at(-1) ?? wordsOf(owner).at(-1) ?? "";
}

/** A counter of changes is never an id, although both may be 1. */
export function isVersionName(name: string): boolean {
  return /^(version|revision|rev|etag)$/.test(wordsOf(name).at(-1) ?? "");
}

/** The owner of the values under a key. */
export function ownerBelow(key: string, owner: string): string {
  const word = wordsOf(key).at(-1);
  return word === undefined || envelope.test(word) ? owner : key;
}

/** The segments of a path that name a collection or an action, rather than one item. */
export function nounsOf(target: string): string[] {
  return pathOf(target)
    .split("/")
    .map((segment) => decoded(segment).replace(/\.json$/, ""))
    .filter((segment) => /^[a-z_-]+$/i.test(segment));
}

/** Whether a value is so unlike ordinary words and numbers that it is the same one wherever it occurs. */
export function isDistinctive(value: string): boolean {
  if (/\s/.test(value)) return false;
  if (/^[\d.+-]*$/.test(value)) return value.length >= 10;
  return value.length >= 20 || (value.length >= 5 && /\d|[a-z][A-Z]/.test(value));
}
