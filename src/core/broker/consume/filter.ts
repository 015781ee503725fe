import { expressionBytesMax } from "../limits.ts";
import type { MessagingSettings } from "../messaging-settings.ts";
import { propertyNames, responseCodes } from "../protocol/codes.ts";
import type { Subscription } from "../protocol/heartbeat.ts";
import { decodeMessage, hashOf, propertiesOf, propertyOf } from "../protocol/message.ts";
import type { Fields } from "../protocol/remoting.ts";
import { type RemotingResponse, refuse } from "../protocol/remoting-server.ts";
import { name } from "../protocol/request-rules.ts";
import { jsonBody, optional, record, text } from "../protocol/shapes.ts";
import { parseSql, type SqlFilter } from "./sql/parser.ts";
import { InvalidExpression } from "./sql/tokens.ts";

/** Selects the messages that a consumer wants, by tag or by their properties. */
export interface Filter {
  /** Hashes of the tags, for filtering before a message is read; undefined matches every tag. */
  readonly hashes: readonly number[] | undefined;
  readonly tags: readonly string[];
  readonly sql?: SqlFilter;
}

export const everything: Filter = { hashes: undefined, tags: [] };
export const sqlType = "SQL92";
/** The bit of a pull's `sysFlag` that says that the request includes its expression. */
const includesExpression = 4;
const usesClassFilter = 8;

const invalid = (why: string): RemotingResponse =>
  refuse(responseCodes.invalidFilter, `invalid filter expression: ${why}`);

/** @param expression `TAG1 || TAG2` or `*`, unless the type is SQL92. @returns the refusal if it is invalid. */
export function filterOf(expression = "", type = ""): Filter | RemotingResponse {
  if (type === sqlType)
    try {
      return { ...everything, sql: parseSql(expression) };
    } catch (error) {
      if (!(error instanceof InvalidExpression)) throw error;
      return invalid(error.message);
    }
  if (type !== "" && type !== "TAG") return invalid(`its type must be TAG or ${sqlType}`);
  if (["", "*"].includes(expression.trim())) return everything;
  const tags = expression
    .split("||")
    .map((tag) => tag.trim())
    .filter((tag) => tag !== "");
  return tags.length === 0 ? invalid("it names no tag") : { hashes: tags.map(hashOf), tags };
}

/** Whether `after` may select a message whose tag `before` rejects. */
export function addsTags(before: Filter, after: Filter): boolean {
  if (before.hashes === undefined) return false;
  const known = new Set(before.tags);
  return after.hashes === undefined || after.tags.some((tag) => !known.has(tag));
}

const sqlDisabled = refuse(
  responseCodes.systemError,
  `this broker does not filter by ${sqlType}; set enablePropertyFilter=true`,
);

const noClassFilters = invalid("class filters are not supported");

function enabledFilter(
  settings: MessagingSettings,
  expression?: string,
  type?: string,
): Filter | RemotingResponse {
  return type === sqlType && !settings.isPropertyFilterEnabled ? sqlDisabled : filterOf(expression, type);
}

/**
 * A pull's own expression, or else the subscription in the heartbeats. The pull's `expressionType` says nothing about
 * the latter: Go's client always sends TAG.
 */
export function filterOfPull(
  settings: MessagingSettings,
  { sysFlag, subscription: expression, expressionType: type, subVersion }: Fields,
  subscription: Subscription | undefined,
): Filter | RemotingResponse {
  if ((Number(sysFlag) & usesClassFilter) !== 0) return noClassFilters;
  if ((Number(sysFlag) & includesExpression) !== 0) return enabledFilter(settings, expression, type);
  if (subscription === undefined) {
    // Every consumer refers to its subscription with one of these. A tool that reads a whole queue does not.
    if ((expression ?? type ?? subVersion) === undefined) return everything;
    return refuse(responseCodes.noSubscription, "no heartbeat has announced this subscription yet");
  }
  if (Number(subVersion) > Number(subscription.subVersion))
    return refuse(
      responseCodes.staleSubscription,
      "no heartbeat has announced this version of the subscription yet",
    );
  if (String(subscription.classFilterMode) === "true") return noClassFilters;
  return enabledFilter(settings, subscription.subString, String(subscription.expressionType ?? ""));
}

const checkShape = record({
  subscriptionData: record({ subString: optional(text(expressionBytesMax)), expressionType: optional(name) }),
});

/** A consumer has its filter checked when it starts. @throws InvalidRequest */
export function checkFilter(settings: MessagingSettings, body: Uint8Array): RemotingResponse {
  const { subString, expressionType } = jsonBody(body, checkShape).subscriptionData;
  const filter = enabledFilter(settings, subString, expressionType);
  return "tags" in filter ? {} : filter;
}

/** Compares the actual tag, because two tags may have the same hash. */
export function matches({ hashes, tags, sql }: Filter, message: Uint8Array): boolean {
  if (sql !== undefined) return sql.matches(propertiesOf(decodeMessage(message).properties));
  if (hashes === undefined) return true;
  return tags.includes(propertyOf(decodeMessage(message).properties, propertyNames.tag) ?? "");
}
