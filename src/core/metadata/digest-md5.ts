import { concatBytes } from "../base/bytes.ts";
import { md5 } from "../base/md5.ts";

/**
 * Both sides of the SASL mechanism DIGEST-MD5, for authentication only. Source: RFC 2831.
 *
 *   client: (empty)
 *   server: realm, nonce
 *   client: username, its own nonce, and a hash of these and the password
 *   server: rspauth, another such hash, which proves that it knows the password too
 */

export interface Login {
  readonly user: string;
  readonly password: string;
}

export const nonceBytes = 24;
/** ZooKeeper's clients and servers use these fixed names. */
const realm = "zk-sasl-md5";
const digestUri = `zookeeper/${realm}`;
/** RFC 2831 §2.1.2. */
const tokenBytesMax = 4_096;
const firstUse = "00000001";

const utf8 = (text: string): Uint8Array => new TextEncoder().encode(text);
const hex = (bytes: Uint8Array): string =>
  Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("");
const quoted = (text: string): string => `"${text.replace(/["\\]/g, "\\$&")}"`;

/** §2.1.2.1: text that fits ISO 8859-1 is hashed in that encoding. */
function hashedForm(text: string): Uint8Array {
  const codes = Array.from(text, (letter) => letter.codePointAt(0) as number);
  return codes.every((code) => code < 256) ? Uint8Array.from(codes) : utf8(text);
}

/** Parses `name=value,name="value"`. @returns undefined if the token is malformed or repeats a name. */
function directivesOf(token: Uint8Array): ReadonlyMap<string, string> | undefined {
  if (token.length > tokenBytesMax) return undefined;
  const text = new TextDecoder().decode(token).trim();
  const directive = /[\s,]*([\w-]+)\s*=\s*(?:"((?:[^"\\]|\\.)*)"|([^\s,"]+))\s*(?:,[\s,]*|$)/sy;
  const found = new Map<string, string>();
  while (directive.lastIndex < text.length) {
    const [, name, inQuotes, bare] = directive.exec(text) ?? [];
    if (name === undefined || found.has(name.toLowerCase())) return undefined;
    found.set(name.toLowerCase(), bare ?? (inQuotes as string).replace(/\\(.)/gs, "$1"));
  }
  return found;
}

interface Exchange extends Login {
  readonly realm: string;
  readonly uri: string;
  readonly nonce: string;
  readonly cnonce: string;
  readonly authzid?: string | undefined;
}

/** §2.1.2.1 and §2.1.3: the client's response, and the server's final token. */
function proofsOf(exchange: Exchange): { readonly client: string; readonly server: Uint8Array } {
  const { user, password, nonce, cnonce, authzid, uri } = exchange;
  const secret = md5(concatBytes([user, ":", exchange.realm, ":", password].map(hashedForm)));
  const nonces = utf8(`:${nonce}:${cnonce}${authzid === undefined ? "" : `:${authzid}`}`);
  const key = hex(md5(concatBytes([secret, nonces])));
  const proof = (method: string): string =>
    hex(md5(utf8(`${key}:${nonce}:${firstUse}:${cnonce}:auth:${hex(md5(utf8(`${method}:${uri}`)))}`)));
  return { client: proof("AUTHENTICATE"), server: utf8(`rspauth=${proof("")}`) };
}

/** The server's first token. @param nonce random, and used once. */
export function challengeOf(nonce: Uint8Array): Uint8Array {
  return utf8(`realm="${realm}",nonce="${hex(nonce)}",qop="auth",charset=utf-8,algorithm=md5-sess`);
}

/**
 * The client's response to a challenge, and the token that the server must then send.
 * @returns undefined if the challenge is malformed.
 */
export function respondTo(
  challenge: Uint8Array,
  login: Login,
  random: Uint8Array,
): { readonly token: Uint8Array; readonly expected: Uint8Array } | undefined {
  const offered = directivesOf(challenge);
  const nonce = offered?.get("nonce");
  if (nonce === undefined) return undefined;
  const exchange = {
    ...login,
    realm: offered?.get("realm") ?? "",
    uri: digestUri,
    nonce,
    cnonce: hex(random),
  };
  const { client, server } = proofsOf(exchange);
  const token =
    `charset=utf-8,username=${quoted(login.user)},realm=${quoted(exchange.realm)},nonce=${quoted(nonce)},` +
    `nc=${firstUse},cnonce="${exchange.cnonce}",digest-uri="${digestUri}",response=${client},qop=auth`;
  return { token: utf8(token), expected: server };
}

/**
 * Checks a client's response. The hash covers the server's own nonce, so a recorded response is useless.
 * @returns the user and the server's final token, or why the login fails.
 */
export function verify(
  token: Uint8Array,
  nonce: Uint8Array,
  passwords: ReadonlyMap<string, string>,
): { readonly user: string; readonly token: Uint8Array } | string {
  const sent = directivesOf(token);
  const [user, cnonce, uri, response] = ["username", "cnonce", "digest-uri", "response"].map((name) =>
    sent?.get(name),
  );
  if (user === undefined || cnonce === undefined || uri === undefined || response === undefined)
    return "its DIGEST-MD5 response is malformed";
  const password = passwords.get(user);
  // The client acts as its own user, whatever `authzid` asks for. The hash still covers it.
  const exchange = { user, cnonce, uri, realm: sent?.get("realm") ?? "", authzid: sent?.get("authzid") };
  const { client, server } = proofsOf({ ...exchange, password: password ?? "", nonce: hex(nonce) });
  if (password === undefined) return `there is no user ${JSON.stringify(user.slice(0, 64))}`;
  return isSameSecret(client, response) ? { user, token: server } : `the password of ${user} is wrong`;
}

/** Takes the same time wherever the texts differ. */
function isSameSecret(expected: string, given: string): boolean {
  let difference = expected.length ^ given.length;
  for (let at = 0; at < expected.length; at++) difference |= expected.charCodeAt(at) ^ given.charCodeAt(at);
  return difference === 0;
}
