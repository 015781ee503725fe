/** Sends the requests of a recording to a service, one at a time. */
import * as http from "node:http";
import * as https from "node:https";
import { buffer } from "node:stream/consumers";
import { CarryOver } from "./carry-over.ts";
import { CookieJar } from "./cookies.ts";
import { type Exchange, type Headers, type Recording, type Reply, replyCharsMax } from "./exchange.ts";
import { mismatch, requestName } from "./mismatch.ts";
import { MissingCredentials } from "./missing-credentials.ts";
import { nounsOf } from "./names.ts";
import { pairValues } from "./reply-values.ts";
import { mapValues, type Request, type Visitor } from "./request-values.ts";

export interface ReplayPlan {
  readonly recording: Recording;
  /** The origin of the service. Every request goes there. */
  readonly url: string;
  /** Replace the recorded ones. `{name}` is the latest value of that name in a response. */
  readonly headers: Headers;
}

/** A pause lets background jobs finish and rate limits expire, as they did in the recording. */
const pauseMsMax = 2_000;
/** They belong to the browser's connection or cache. */
const droppedHeader =
  /^(host|connection|keep-alive|proxy-.*|te|upgrade|expect|transfer-encoding|content-length|accept-encoding|if-(none-match|modified-since|range)|cookie)$/;

/** @throws Error that names the first request that is not answered as recorded. */
export async function replay(plan: ReplayPlan, sleep: (ms: number) => Promise<unknown>): Promise<void> {
  const { exchanges } = plan.recording;
  const values = new CarryOver(exchanges);
  const cookies = new CookieJar(exchanges);
  const credentials = new MissingCredentials(exchanges);
  const translate: Visitor = (value, slot) =>
    (values.knows(value) || value === "" ? undefined : credentials.csrfToken(slot.name)) ??
    values.translate(value, slot);

  for (const [index, exchange] of exchanges.entries()) {
    await sleep(Math.min(pauseMsMax, exchange.startedMs - (exchanges[index - 1] ?? exchange).startedMs));
    const mapped = mapValues(exchange, translate);
    const cookie = cookies.headerFor(exchange, ({ name, value }) =>
      values.translate(value, { name, owner: "" }),
    );
    const added = credentials.headersFor(exchange, plan.headers);
    const kept: Headers = [
      ...siteHeaders(plan),
      ...mapped.headers.filter(([name]) => !droppedHeader.test(name)),
      ...(cookie === "" ? [] : [["cookie", cookie] as const]),
    ];
    const headers = [...kept.filter(([name]) => !added.some(([other]) => other === name)), ...added];
    const sent = { ...mapped, headers };
    const live = await send(plan.url, sent).catch((error) => {
      throw unanswered(exchange, error);
    });
    const problem = mismatch(exchange, { sent, live, earlier: exchanges.slice(0, index) });
    if (problem !== undefined) throw new Error(problem);
    const pairs = pairValues(exchange.reply, live, nounsOf(exchange.target).at(-1) ?? "");
    values.learn(pairs);
    cookies.learn(exchange.reply.headers, live.headers);
    credentials.learn(exchange, live, pairs);
  }
}

/** The service sees the recorded site, as behind a reverse proxy, so that its checks of Origin and Referer pass. */
function siteHeaders({ recording, url }: ReplayPlan): Headers {
  const { host, protocol } = new URL(recording.origin);
  const isProxied = protocol === "https:" && !url.startsWith("https:");
  return [["host", host], ...(isProxied ? [["x-forwarded-proto", "https"] as const] : [])];
}

async function send(url: string, { method, target, headers, body }: Request): Promise<Reply> {
  const bytes = Buffer.from(body);
  const hasLength = bytes.length > 0 || !/^(GET|HEAD)$/.test(method);
  const lines = [...headers, ...(hasLength ? [["content-length", String(bytes.length)]] : [])]
    .flat()
    .map((text) => (/[^\0-\xff]/.test(text) ? Buffer.from(text).toString("latin1") : text));
  const response = await new Promise<http.IncomingMessage>((resolve, reject) => {
    const options = { method, path: target, headers: lines, agent: false };
    (url.startsWith("https:") ? https : http).request(url, options, resolve).on("error", reject).end(bytes);
  });
  const text = (await buffer(response)).toString();
  return {
    status: response.statusCode ?? 0,
    headers: Object.entries(response.headersDistinct).flatMap(([name, all = []]) =>
      all.map((value) => [name, value] as const),
    ),
    text: text.length > replyCharsMax ? undefined : text,
  };
}

function unanswered(exchange: Exchange, { code }: NodeJS.ErrnoException): Error {
  return new Error(
    `${requestName(exchange)} got no response (${code}). If the service listens on several ports, choose one with --port.`,
  );
}
