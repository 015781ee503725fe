import { LogError } from "../../base/errors.ts";
import { type MessageType, message, optional, required, text } from "../protocol/protobuf.ts";
import { parseText, printText } from "../protocol/text-format.ts";

/**
 * The identity that a bookie records at its first start, both in its directories and at `cookies/ID`. It
 * serves only while the two match, because a bookie with an empty disk must not report lost entries as never
 * written.
 */
export interface Cookie {
  readonly bookieHost: string;
  readonly journalDir: string;
  /** The count `N`, then the N directories, separated by tabs. */
  readonly ledgerDirs: string;
  /** The cluster's instance id; undefined if the cluster was not formatted with one. */
  readonly instanceId?: string | undefined;
  readonly indexDirs?: string | undefined;
}

const format: MessageType<Cookie> = message<Cookie>({
  bookieHost: required(1, text),
  journalDir: required(2, text),
  ledgerDirs: required(3, text),
  instanceId: optional(4, text),
  indexDirs: optional(5, text),
});

const cookieVersion = 5;
/** Earlier versions used plain lines. */
const cookieVersionMin = 4;

export function encodeCookie(cookie: Cookie): Uint8Array {
  return new TextEncoder().encode(`${cookieVersion}\n${printText(format, cookie)}`);
}

/** @throws LogError malformed-frame; wrong-version for an unsupported version. */
export function decodeCookie(data: Uint8Array): Cookie {
  const content = new TextDecoder().decode(data);
  const head = /^(\d{1,9})\r?\n/.exec(content);
  if (head === null) throw new LogError("malformed-frame", "the cookie has no version line");
  const version = Number(head[1]);
  if (version < cookieVersionMin || version > cookieVersion)
    throw new LogError("wrong-version", `cookie version ${version} is not supported; expected 4 or 5`);
  return parseText(format, content.slice(head[0].length));
}
