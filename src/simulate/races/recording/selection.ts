/** Chooses the entries of a HAR file that are requests to the service. */
import { InputError } from "../../../prod/platform/process/command-fault.ts";
import { header, isRead, pathOf, type Recording } from "./exchange.ts";
import type { HarEntry } from "./har.ts";
import { bodyMiBMax } from "./har-bodies.ts";
import { requestName } from "./mismatch.ts";

export interface SelectionOptions {
  /** The service's host in the recording, with its port if it has one. */
  readonly site?: string | undefined;
  /** Patterns such as `/metrics` or `GET /app/*`. */
  readonly skip?: readonly string[] | undefined;
}

export interface Selection {
  readonly recording: Recording;
  /** How many entries were skipped for each reason. */
  readonly skipped: Readonly<Partial<Record<SkipReason, number>>>;
}

export type SkipReason = "otherSite" | "stream" | "preflight" | "failed" | "cached" | "asset" | "excluded";

const requestsMax = 500;
const sitesShownMax = 5;

const assetTypes = /^(script|style(sheet)?|image|font|media|audio|video|(text)?track|manifest|\w*worker)$/;
const assetContent = /^(image|font|audio|video)\/|^text\/css|(java|ecma)script|^application\/(wasm|font)/i;
const assetPath =
  /\.([cm]?js|css|map|ico|png|jpe?g|gif|svg|webp|avif|woff2?|ttf|webmanifest)$|^\/\.well-known\/appspecific\//i;
const localHost = /^(127\.[\d.]+|0\.0\.0\.0|\[::1\]|[^.]+)$|\.(localhost|local|test)$/;

/** @throws InputError if the service's site is ambiguous, or its requests cannot be replayed. */
export function selectRequests(entries: readonly HarEntry[], options: SelectionOptions = {}): Selection {
  const fetched = new Set(entries.filter(({ source }) => source === "network").map(identity));
  const reasons = new Map(entries.map((entry) => [entry, skipReason(entry, fetched)]));
  const candidates = entries.filter((entry) => reasons.get(entry) === undefined);
  const origin = chooseOrigin(candidates, options.site);
  const skipped: Partial<Record<SkipReason, number>> = {};
  const exchanges = entries.filter((entry) => {
    const isExcluded = options.skip?.some((pattern) => matches(pattern, entry));
    const reason =
      entry.origin === origin ? (reasons.get(entry) ?? (isExcluded ? "excluded" : undefined)) : "otherSite";
    if (reason !== undefined) skipped[reason] = (skipped[reason] ?? 0) + 1;
    return reason === undefined;
  });
  if (exchanges.length === 0) throw new InputError("--skip excludes all of its requests.");
  if (exchanges.length > requestsMax)
    throw new InputError(
      `It has ${exchanges.length} requests to the service, and the limit is ${requestsMax}. Record a shorter session, or exclude routes with --skip.`,
    );
  for (const exchange of exchanges) {
    const isTooLarge = Buffer.byteLength(exchange.body) > bodyMiBMax * 2 ** 20;
    const problem = isTooLarge
      ? `has a body of more than ${bodyMiBMax} MiB. Exclude it with --skip, or use a script`
      : exchange.problem;
    if (problem !== undefined) throw new InputError(`${requestName(exchange)} ${problem}.`);
  }
  return { recording: { origin, exchanges }, skipped };
}

function identity({ method, origin, target }: HarEntry): string {
  return `${method} ${origin}${target}`;
}

/** @param fetched the identities of the requests that reached the network. */
function skipReason(entry: HarEntry, fetched: ReadonlySet<string>): SkipReason | undefined {
  const { method, target, reply, resourceType, source } = entry;
  const content = header(reply.headers, "content-type");
  if (entry.origin === undefined) return "otherSite";
  const isStream = /^(websocket|eventsource)$/.test(resourceType) || /^text\/event-stream/i.test(content);
  // Socket.IO polls until it has upgraded to a WebSocket.
  if (isStream || reply.status === 101 || /[?&]EIO=\d/.test(target)) return "stream";
  if (method === "OPTIONS" || method === "CONNECT") return "preflight";
  if (reply.status < 200) return "failed";
  // A request that a service worker forwards appears twice. Chrome also lists the redirects that it makes itself.
  const isLocal = source === "cache" || (source === "service-worker" && fetched.has(identity(entry)));
  if (isLocal || header(reply.headers, "non-authoritative-reason") !== "") return "cached";
  const isAsset =
    assetTypes.test(resourceType) ||
    assetContent.test(content) ||
    (assetPath.test(pathOf(target)) && !(/^(fetch|xhr)$/.test(resourceType) && /json/i.test(content)));
  return isAsset && isRead(entry) ? "asset" : undefined;
}

function chooseOrigin(entries: readonly HarEntry[], site: string | undefined): string {
  const originsOf = (some: readonly HarEntry[]): string[] => [
    ...new Set(some.flatMap(({ origin }) => origin ?? [])),
  ];
  const [all, written] = [originsOf(entries), originsOf(entries.filter((entry) => !isRead(entry)))];
  const [first] = all;
  if (first === undefined)
    throw new InputError(
      "It has no request that a service answered. Open the browser's Network panel before you use the application, and export all requests.",
    );
  const page = entries.map(({ headers }) => header(headers, "referer")).find((url) => URL.canParse(url));
  const domainOf = (url: string): string => new URL(url).hostname.split(".").slice(-2).join(".");
  const isOwn = (origin: string): boolean =>
    localHost.test(new URL(origin).hostname) || domainOf(origin) === domainOf(page ?? first);
  const isNamed = (origin: string): boolean =>
    [origin, new URL(origin).host].includes(site?.toLowerCase().replace(/\/$/, "") ?? "");
  const likely = all.length === 1 ? all : (written.length > 0 ? written : all).filter(isOwn);
  const [chosen, other] = site === undefined ? likely : all.filter(isNamed);
  if (chosen !== undefined && other === undefined) return chosen;
  const sites = [...new Set([...written, ...all])].slice(0, sitesShownMax).join(", ");
  throw new InputError(
    `${chosen === undefined && site !== undefined ? "It has no request to that site" : "It has requests to several sites"}. Name the service's with --site: ${sites}.`,
  );
}

function matches(pattern: string, { method, target }: HarEntry): boolean {
  const text = pattern.startsWith("/") ? pathOf(target) : `${method} ${pathOf(target)}`;
  const [head = "", ...pieces] = pattern.split("*");
  const tail = pieces.pop();
  if (tail === undefined) return text === head;
  let offset = head.length;
  for (const piece of pieces) {
    const found = text.indexOf(piece, offset);
    if (found === -1) return false;
    offset = found + piece.length;
  }
  return text.startsWith(head) && text.slice(offset).endsWith(tail);
}
