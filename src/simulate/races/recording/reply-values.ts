/** Pairs the values of a recorded response with those that the service returns in their place. */
import { parseSetCookies } from "./cookies.ts";
import { decoded, header, type Reply } from "./exchange.ts";
import { isIdName, ownerBelow, type Slot } from "./names.ts";
import { jsonScalars } from "./request-values.ts";

export interface ValuePair extends Slot {
  readonly recorded: string;
  readonly live: string;
  /** Whether the pair is a guess, because it is one of several in a list. */
  readonly isListed: boolean;
}

type Place = Slot & Pick<ValuePair, "isListed">;

const depthMax = 32;
const listItemsMax = 200;
const valueCharsMax = 8_192;
const ordinaryHeader =
  /^(date|expires|age|vary|server|set-cookie|keep-alive|content-(type|length|security.*))$/;

/** @param owner what the request's path names. */
export function pairValues(recorded: Reply, live: Reply, owner: string): ValuePair[] {
  const pairs: ValuePair[] = [];
  const visit = (was: unknown, is: unknown, place: Place, depth: number): void => {
    if (typeof was === "string" && typeof is === "string") {
      if (was === "" || is === "" || was.length > valueCharsMax) return;
      pairs.push({ ...place, recorded: was, live: is }, ...pairUrlParts(was, is, place));
    } else if (depth > depthMax || typeof was !== "object" || typeof is !== "object" || !was || !is) return;
    else if (Array.isArray(was) && Array.isArray(is)) {
      const isListed = place.isListed || was.length > 1 || is.length > 1;
      for (const [a, b] of pairItems(was, is)) visit(a, b, { ...place, isListed }, depth + 1);
    } else {
      const below = { ...place, owner: ownerBelow(place.name, place.owner) };
      for (const [name, value] of Object.entries(was))
        if (Object.hasOwn(is, name)) visit(value, Reflect.get(is, name), { ...below, name }, depth + 1);
    }
  };
  const liveParts = partsOf(live);
  for (const [index, part] of partsOf(recorded).entries())
    visit(part, liveParts[index], { name: "", owner, isListed: false }, 0);
  return pairs;
}

/** The headers, the cookies and the body, as trees whose leaves are strings. */
function partsOf({ headers, text = "" }: Reply): unknown[] {
  const named = headers
    .filter(([name]) => !ordinaryHeader.test(name))
    .map(([name, value]) => [name, value.replace(/^Bearer /i, "")]);
  const cookies = parseSetCookies(headers).map(({ name, value }) => [name, decoded(value)]);
  const body =
    /html/i.test(header(headers, "content-type")) && text.includes("<") ? pageValues(text) : dataValues(text);
  return [Object.fromEntries(named), Object.fromEntries(cookies), body];
}

function dataValues(text: string): unknown {
  try {
    // Numbers become strings, because an id may have more digits than a double.
    const value: unknown = JSON.parse(
      text.trim().replace(jsonScalars, (one) => (one[0] === '"' ? one : `"${one}"`)),
    );
    return typeof value === "string" ? { id: value } : value;
  } catch {
    return { id: text.trim() };
  }
}

/** Hidden fields, meta tags and `data-` attributes by their names, and links by their shape. */
function pageValues(html: string): Record<string, string[]> {
  const values = new Map<string, Set<string>>();
  const add = (name: string | undefined, value: string | undefined): void => {
    if (name !== undefined && value !== undefined)
      values.set(name, (values.get(name) ?? new Set()).add(value));
  };
  for (const [, tag = "", rest = ""] of html.matchAll(/<([a-z]+)(\s[^<>]*)>/gi)) {
    const attributes = new Map<string, string>();
    for (const [, name = "", ...value] of rest.matchAll(/\s([\w-]+)\s*=\s*(?:"([^"]*)"|'([^']*)'|(\S+))/g))
      attributes.set(name.toLowerCase(), unescapeHtml(value.join("")));
    if (/^(input|option|button)$/i.test(tag)) add(attributes.get("name"), attributes.get("value"));
    if (/^meta$/i.test(tag)) add(attributes.get("name"), attributes.get("content"));
    for (const [name, value] of attributes) {
      if (name.startsWith("data-") && isIdName(name)) add(name.slice("data-".length), value);
      if (/^(href|(form)?action|hx-(get|post|put|patch|delete))$/.test(name))
        add(
          value.replace(/[^/?&=]+/g, (part) => (/\d/.test(part) ? "*" : part)),
          value,
        );
    }
  }
  return Object.fromEntries([...values].map(([name, set]) => [name, [...set]]));
}

function unescapeHtml(text: string): string {
  const named: Readonly<Record<string, string>> = { amp: "&", lt: "<", gt: ">", quot: '"', apos: "'" };
  return text.replace(/&(?:(amp|lt|gt|quot|apos)|#(\d{1,5}|x[\da-f]{1,4}));/gi, (all, name, code) =>
    code === undefined ? (named[name] ?? all) : String.fromCodePoint(Number(`0${code}`)),
  );
}

/** The recorded database held other rows, so items are paired by their equal fields before their position. */
function pairItems(recorded: readonly unknown[], live: readonly unknown[]): [unknown, unknown][] {
  const fieldsOf = (item: unknown): string[] =>
    typeof item === "string"
      ? [item]
      : Object.entries(item ?? {})
          .filter(([name, value]) => typeof value === "string" && !isIdName(name))
          .map((field) => field.join("="));
  const liveFields = live.slice(0, listItemsMax).map((item) => new Set(fieldsOf(item)));
  const candidates = recorded.slice(0, listItemsMax).flatMap((item, a) => {
    const fields = fieldsOf(item);
    return liveFields.map((other, b) => ({ a, b, equal: fields.filter((field) => other.has(field)).length }));
  });
  candidates.sort((x, y) => y.equal - x.equal || Math.abs(x.a - x.b) - Math.abs(y.a - y.b));
  const [takenRecorded, takenLive] = [new Set<number>(), new Set<number>()];
  return candidates.flatMap(({ a, b }): [unknown, unknown][] => {
    if (takenRecorded.has(a) || takenLive.has(b)) return [];
    takenRecorded.add(a);
    takenLive.add(b);
    return [[recorded[a], live[b]]];
  });
}

/** The segments and parameters of two URLs of the same shape. */
function pairUrlParts(recorded: string, live: string, { isListed, owner }: Place): ValuePair[] {
  const [was, is] = [recorded, live].map((text) =>
    /^(https?:\/)?\/\S*$/.test(text) && URL.canParse(text, "http://a")
      ? new URL(text, "http://a")
      : undefined,
  );
  if (was === undefined || is === undefined) return [];
  const [segments = [], liveSegments = []] = [was, is].map(({ pathname }) =>
    pathname.split("/").map(decoded),
  );
  if (segments.length !== liveSegments.length) return [];
  const inPath = segments.map((segment, index) => ({
    name: "id",
    owner: segments[index - 1] || owner,
    recorded: segment,
    live: liveSegments[index] ?? "",
  }));
  const inQuery = [...was.searchParams].map(([name, value]) => ({
    name,
    owner: segments.at(-1) ?? owner,
    recorded: value,
    live: is.searchParams.get(name) ?? "",
  }));
  // Two plain words in the same position are different routes, such as /login and /home.
  return [...inPath.filter((pair) => !/^[a-z]*$/.test(pair.recorded)), ...inQuery]
    .filter((pair) => pair.recorded !== "" && pair.live !== "")
    .map((pair) => ({ ...pair, isListed }));
}

/** The values of a live response. */
export function valuesOf(reply: Reply): ValuePair[] {
  return pairValues(reply, reply, "");
}
