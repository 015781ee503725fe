/** Decides whether a replayed request was answered as recorded, and explains it if not. */
import { type Exchange, header, pathOf, type Reply } from "./exchange.ts";
import { isSanitized } from "./missing-credentials.ts";
import { mapValues, type Request } from "./request-values.ts";

const reasonCharsMax = 200;

/** Without the query and long segments, which may be credentials. */
export function requestName({ entry, method, target }: Exchange): string {
  return `${method} ${maskedPath(target)} (entry ${entry})`;
}

function maskedPath(target: string): string {
  return withoutTokens(pathOf(target)).slice(0, reasonCharsMax);
}

function withoutTokens(text: string): string {
  return text.replace(/[\w%+=~.-]{16,}/g, (word) => (/^[a-z_.-]+$/.test(word) ? word : "***"));
}

/** @param earlier the exchanges before this one. @returns undefined if the response is as recorded. */
export function mismatch(
  exchange: Exchange,
  {
    sent,
    live,
    earlier,
  }: { readonly sent: Request; readonly live: Reply; readonly earlier: readonly Exchange[] },
): string | undefined {
  const { reply } = exchange;
  // The replay has no cache, so it gets the body that the browser already had.
  const isSame = live.status === reply.status || (reply.status === 304 && live.status === 200);
  const isLoggedOut = leadsToLogin(live) && !leadsToLogin(reply);
  if (isSame && !isLoggedOut) return undefined;
  const difference = isSame
    ? `redirected to ${maskedPath(header(live.headers, "location"))}, unlike in the recording`
    : `returned status ${live.status}${reasonOf(live, sent)}, but the recording has ${reply.status}`;
  const isDenied = isLoggedOut || live.status === 401 || live.status === 403;
  const bodiless = earlier.findLast(({ method, reply }) => method !== "GET" && reply.text === undefined);
  return [
    `${requestName(exchange)} ${difference}.`,
    isDenied
      ? "The simulated service does not know the browser's session. Start the recording before the sign-up or the login, and create existing accounts with --setup or --schema."
      : "The simulated service may lack data that the recorded one had. Create it with --setup or --schema, or exclude the request with --skip.",
    ...(isDenied && isSanitized([...earlier, exchange])
      ? [
          'The recording has no credentials. Export it with sensitive data, or add a header such as --header "Authorization: Token {token}".',
        ]
      : []),
    ...(bodiless === undefined
      ? []
      : [
          `The recording lacks the response body of ${requestName(bodiless)}, so its ids were not carried over.`,
        ]),
  ].join(" ");
}

/** A form that succeeds and one that is refused may both answer 302. */
function leadsToLogin({ status, headers }: Reply): boolean {
  return status >= 300 && /\/(log|sign)[_-]?in\b/i.test(pathOf(header(headers, "location")));
}

/** The service's own explanation, without any value of the request, which it may quote. */
function reasonOf({ text = "" }: Reply, sent: Request): string {
  let reason =
    /"(?:message|error|detail)" *: *"([^"\\]+)"/.exec(text)?.[1] ?? (/^[^<{[\n]+$/.test(text) ? text : "");
  const values: string[] = [];
  mapValues(sent, (value, { name, isInPath }) => {
    if (value.length >= 3 && name !== "" && isInPath !== true) values.push(value);
    return value;
  });
  // The longest first, because a password may contain the user's name.
  for (const value of values.sort((a, b) => b.length - a.length)) reason = reason.replaceAll(value, "***");
  return reason === "" ? "" : ` (${withoutTokens(reason).slice(0, reasonCharsMax)})`;
}
