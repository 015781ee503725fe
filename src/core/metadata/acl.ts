import { sha1Base64 } from "../base/sha1.ts";
import { permissions } from "./codes.ts";
import type { Acl, Id } from "./records.ts";

/** One identity of a connection: its source address, or a user that it has authenticated as. */
export interface Identity {
  readonly scheme: string;
  readonly id: string;
}

/** The schemes that a server supports only if its configuration enables them. */
export type ProvidedScheme = "sasl" | "x509";

export const isProvided = (scheme: string | null): scheme is ProvidedScheme =>
  scheme === "sasl" || scheme === "x509";

/** Whether an identity is a user, and so is included in `auth`. */
export const isUser = ({ scheme }: Identity): boolean => scheme === "digest" || isProvided(scheme);

/**
 * Among the identities of a write in the log, this marks a scheme as valid in its ACLs. Servers therefore apply the
 * write identically whatever their own configuration, and a write from before the scheme existed still fails on replay.
 */
export const providerOf = (scheme: ProvidedScheme): Identity => ({ scheme: "provider", id: scheme });

function isEnabled(scheme: string | null, identities: readonly Identity[]): boolean {
  return !isProvided(scheme) || identities.some((one) => one.scheme === "provider" && one.id === scheme);
}

/** Grants everything to everyone. The initial znodes have this ACL. */
export const openAcl: readonly Acl[] = [{ perms: permissions.all, id: { scheme: "world", id: "anyone" } }];

/** The identity for `name:password`: the name, and a hash of both. */
export function digestIdentity(credentials: Uint8Array): Identity {
  const colon = credentials.indexOf(58);
  const name = new TextDecoder().decode(colon < 0 ? credentials : credentials.subarray(0, colon));
  return { scheme: "digest", id: `${name}:${sha1Base64(credentials)}` };
}

/** Whether any of the identities has any of the permissions in `perms`. An empty ACL allows everyone. */
export function permits(acl: readonly Acl[], perms: number, identities: readonly Identity[]): boolean {
  if (acl.length === 0 || identities.some(({ scheme }) => scheme === "super")) return true;
  if (acl.length > shortAclMax) return (granted(acl, identities) & perms) !== 0;
  return acl.some((entry) => (entry.perms & perms) !== 0 && isOneOf(entry.id, identities));
}

const shortAclMax = 8;
/**
 * Caches the last result per ACL: one multi can check an ACL of tens of thousands of entries as many times.
 * Both arrays are immutable.
 */
const lastGranted = new WeakMap<
  readonly Acl[],
  { readonly to: readonly Identity[]; readonly perms: number }
>();

function granted(acl: readonly Acl[], to: readonly Identity[]): number {
  const last = lastGranted.get(acl);
  if (last?.to === to) return last.perms;
  const perms = acl.reduce((all, entry) => (isOneOf(entry.id, to) ? all | entry.perms : all), 0);
  lastGranted.set(acl, { to, perms });
  return perms;
}

function isOneOf({ scheme, id }: Id, identities: readonly Identity[]): boolean {
  if (scheme === "world") return id === "anyone";
  return identities.some((identity) => {
    if (identity.scheme !== scheme) return false;
    // As in ZooKeeper, the SASL user named `super` matches every entry of that scheme, but no others.
    if (scheme === "sasl" && identity.id === "super") return true;
    return scheme === "ip" ? inNetwork(identity.id, id ?? "") : identity.id === id;
  });
}

/**
 * The ACL as it is stored: without duplicates, and with `auth` replaced by the connection's users.
 * @returns undefined if the ACL is invalid.
 */
export function storedAcl(
  requested: readonly Acl[] | null,
  identities: readonly Identity[],
): readonly Acl[] | undefined {
  const stored = new Map<string, Acl>();
  const add = ({ perms, id }: Acl): void => void stored.set(`${perms} ${id.scheme} ${id.id}`, { perms, id });
  for (const entry of requested ?? []) {
    if (entry.id.scheme === "auth") {
      const users = identities.filter((one) => isUser(one) && isEnabled(one.scheme, identities));
      if (users.length === 0) return undefined;
      for (const { scheme, id } of users) add({ perms: entry.perms, id: { scheme, id } });
    } else if (isId(entry.id) && isEnabled(entry.id.scheme, identities)) add(entry);
    else return undefined;
  }
  return stored.size === 0 ? undefined : [...stored.values()];
}

function isId({ scheme, id }: Id): boolean {
  if (scheme === "world") return id === "anyone";
  if (id === null) return false;
  if (scheme === "digest") return id.split(":").length === 2;
  if (scheme === "sasl") return id !== "";
  if (scheme === "x509") return isDistinguishedName(id);
  return scheme === "ip" && networkOf(id) !== undefined;
}

/** Whether the text has the form `CN=alice,O=example`. */
export function isDistinguishedName(text: string): boolean {
  const attributes = text.replace(/\\./gs, "_").split(/[,+]/);
  return attributes.every((attribute) => /^ *[\w.]+ *=/.test(attribute));
}

/** Masks the digests, which only clients with permission to change the ACL may see. */
export function withoutDigests(acl: readonly Acl[]): readonly Acl[] {
  return acl.map((entry) => {
    const { scheme, id } = entry.id;
    if (scheme !== "digest" || id === null) return entry;
    return { perms: entry.perms, id: { scheme, id: `${id.slice(0, id.indexOf(":"))}:x` } };
  });
}

interface IpNetwork {
  readonly bytes: readonly number[];
  readonly bits: number;
}

/** Parses `127.0.0.1`, `10.0.0.0/8` or their IPv6 equivalents; undefined for anything else. */
function networkOf(text: string): IpNetwork | undefined {
  const [address = "", bits, ...rest] = text.split("/");
  const bytes = address.includes(":") ? ipv6(address) : ipv4(address);
  if (bytes === undefined || rest.length > 0) return undefined;
  if (bits === undefined) return { bytes, bits: bytes.length * 8 };
  const count = /^\d{1,3}$/.test(bits) ? Number(bits) : Number.NaN;
  return count <= bytes.length * 8 ? { bytes, bits: count } : undefined;
}

function ipv4(text: string): number[] | undefined {
  const parts = text.split(".");
  const bytes = parts.map((part) => (/^\d{1,3}$/.test(part) ? Number(part) : 256));
  return bytes.length === 4 && bytes.every((byte) => byte < 256) ? bytes : undefined;
}

function ipv6(text: string): number[] | undefined {
  const halves = text.split("::");
  if (halves.length > 2) return undefined;
  const [front = [], back = []] = halves.map((half) => (half === "" ? [] : half.split(":")));
  const missing = 8 - front.length - back.length;
  if (halves.length === 2 ? missing < 1 : missing !== 0) return undefined;
  const words = [...front, ...new Array<string>(missing).fill("0"), ...back];
  if (!words.every((word) => /^[0-9a-fA-F]{1,4}$/.test(word))) return undefined;
  return words.flatMap((word) => {
    const value = Number.parseInt(word, 16);
    return [value >> 8, value & 255];
  });
}

function inNetwork(address: string, network: string): boolean {
  const own = networkOf(address);
  const wanted = networkOf(network);
  if (own === undefined || wanted === undefined || own.bytes.length !== wanted.bytes.length) return false;
  return wanted.bytes.every((byte, at) => {
    const bits = Math.min(Math.max(wanted.bits - at * 8, 0), 8);
    const mask = (0xff << (8 - bits)) & 0xff;
    return (byte & mask) === ((own.bytes[at] as number) & mask);
  });
}
