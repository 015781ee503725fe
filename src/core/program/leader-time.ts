import { concatBytes } from "../base/bytes.ts";
import { Refusal } from "./json-outcome.ts";

const encoder = new TextEncoder();
const [openingBrace, closingBrace] = [0x7b, 0x7d];
const whitespace: ReadonlySet<number | undefined> = new Set([0x09, 0x0a, 0x0d, 0x20]);

function lastTokenBefore(json: Uint8Array, end: number): number {
  let at = end - 1;
  while (whitespace.has(json[at])) at -= 1;
  return at;
}

/**
 * Adds a last field to a JSON object, without parsing it. It overrides an earlier field of the same name. Other JSON is
 * returned as it is, and invalid JSON stays invalid.
 */
export function withTimeField(json: Uint8Array, field: string, timeMs: number): Uint8Array {
  const end = lastTokenBefore(json, json.length);
  if (json[end] !== closingBrace) return json;
  const separator = json[lastTokenBefore(json, end)] === openingBrace ? "" : ",";
  return concatBytes([
    json.subarray(0, end),
    encoder.encode(`${separator}${JSON.stringify(field)}:${timeMs}}`),
  ]);
}

/**
 * @param isLegacy the log may have had a leader of an earlier release, which keeps a field that the client has set.
 * @returns the time that `withTimeField` has added to a parsed command, or why it has none.
 */
export function timeIn(input: unknown, field: string, isLegacy: boolean): number | string {
  if (isLegacy) return "every member must run release 0.6 or later, without compatibleWith";
  if (typeof input !== "object" || input === null || Array.isArray(input)) return "it must be a JSON object";
  const time = (input as Record<string, unknown>)[field];
  return typeof time === "number" ? time : "the leader runs a version of the program without leaderTimeField";
}

/** @throws Refusal unless `timeIn` has found a time. */
export function requiredTime(time: number | string): number {
  if (typeof time === "string") throw new Refusal(`the command does not have the leader's time: ${time}`);
  return time;
}
