import { looseJson } from "../../../../core/broker/protocol/loose-json.ts";
import { codeName } from "../describe.ts";
import { codes } from "./codes.ts";
import { difference } from "./difference.ts";
import { decodeText, type Fields, type Frame } from "./frames.ts";
import { type Message, readMessages } from "./messages.ts";

/** A response as the model predicts it. What is omitted must be empty. */
export interface Expected {
  readonly code: number;
  readonly fields?: Fields;
  readonly json?: object;
  readonly messages?: readonly Message[];
  /** The body is not compared, because a checker of the clients observes its effect. */
  readonly hasAnyBody?: true;
}

export const success: Expected = { code: codes.success };
export const outcomeUnknown: Expected = { code: codes.systemError, fields: { outcome: "unknown" } };
export const notServing: Expected = { code: codes.notServing };
export const forbidden: Expected = { code: codes.forbidden };
export const noTopic: Expected = { code: codes.noTopic };
export const staleReceipt: Expected = { code: codes.staleReceipt };
export const offsetResponse = (offset: number): Expected => ({
  code: codes.success,
  fields: { offset: String(offset) },
});

/** The order of a list of names carries no meaning. */
const withSortedNames = (value: unknown): unknown =>
  JSON.parse(JSON.stringify(value), (_, one) =>
    Array.isArray(one) && typeof one[0] === "string" ? one.sort() : one,
  );

/** Describes how a response differs from the expected one. */
export function mismatch(
  response: Frame,
  { code, fields = {}, json, messages, hasAnyBody }: Expected,
): string | undefined {
  const inHeader =
    difference("code", codeName(response.code), codeName(code)) ??
    difference("fields", response.fields, fields);
  if (inHeader !== undefined || hasAnyBody) return inHeader;
  if (json !== undefined)
    return difference("body", withSortedNames(looseJson(decodeText(response.body))), withSortedNames(json));
  if (messages !== undefined) return difference("messages", readMessages(response.body), messages);
  return difference("the body's length", response.body.length, 0);
}

/** As `mismatch`, for several acceptable responses. Describes the difference from the first. */
export function mismatchAll(response: Frame, accepted: readonly Expected[]): string | undefined {
  if (accepted.some((one) => mismatch(response, one) === undefined)) return undefined;
  return accepted[0] === undefined
    ? `code ${codeName(response.code)} came too early`
    : mismatch(response, accepted[0]);
}
