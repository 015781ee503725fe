import { textBytes } from "./fields.ts";

export interface Identity {
  readonly scheme: string;
  readonly id: string;
}

export interface AclEntry {
  readonly perms: number;
  readonly scheme: string;
  readonly id: string | null;
}

export const may = { read: 1, write: 2, create: 4, delete: 8, admin: 16 } as const;
export const everyone: readonly AclEntry[] = [{ perms: 31, scheme: "world", id: "anyone" }];

export const superCredentials = "super:admin";
export const superDigest = "super:xQJmxLMiHGwaqBvst5y6rkB6HQs=";
/** The credentials that clients use, each with its name and the Base64 of its SHA-1. */
export const digests: ReadonlyMap<string, string> = new Map([
  [superCredentials, superDigest],
  ["alice:secret", "alice:aYXlLOpEooaV1cRAvUL1fp9Qt7E="],
  ["alice:other", "alice:o9BfHCrswQBh4cs9mXIt27AQQrY="],
  ["bob:pass:word", "bob:SPSPLmKW+966THWzDOL2lGAgURQ="],
  ["carol", "carol:KLkrVu5kuS67cthl8XLvAMcI34M="],
  ["super:guess", "super:ITOrghrykDjaxPdBpYo9rX5CvCw="],
  ["zoë-with-a-rather-long-user-name:x", "zoë-with-a-rather-long-user-name:pIjkc8O5HNtq3qEOfdeE2Y5MNz8="],
]);

/** The SASL users, with their passwords. */
export const passwords: ReadonlyMap<string, string> = new Map([
  ["alice", "secret"],
  ['zoë "z"', "pässword"],
  ["root", "鍵"],
]);
/** The subjects of the clients' certificates. */
export const subjects: readonly string[] = ["CN=alice,O=a", "CN=alice,O=b", "CN=b\\,c", "CN=root"];
export const superUsers: readonly Identity[] = [
  { scheme: "sasl", id: "root" },
  { scheme: "x509", id: "CN=root" },
];

/** The ids of the scheme `ip` that clients use, each with the IPv4 addresses that it matches. */
export const networks: ReadonlyMap<string, RegExp> = new Map([
  ["0.0.0.0/0", /^/],
  ["10.0.0.0/8", /^10\./],
  ["10.128.7.7/9", /^10\.(12[89]|1[3-9]\d|2\d\d)\./],
  ["10.0.0.0/9", /^10\.(\d\d?|1[01]\d|12[0-7])\./],
  ["10.255.0.0/29", /^10\.255\.0\.[0-7]$/],
  ["10.255.0.5/30", /^10\.255\.0\.[4-7]$/],
  ["10.255.0.6/31", /^10\.255\.0\.[67]$/],
  ["10.255.0.5/32", /^10\.255\.0\.5$/],
  ["10.255.0.6", /^10\.255\.0\.6$/],
  ["11.255.0.6/24", /^11\.255\.0\./],
  ["::/0", /^$/],
  ["aff::1/16", /^$/],
  ["1:2:3:4:5:6:7:8/128", /^$/],
]);
export const invalidNetworks: readonly string[] = [
  "10.0.0.0/33",
  "10.0.0",
  "10.0.0.256",
  "10.0.0.0/8/8",
  "10.0.0.0/",
  "host",
  "::/129",
  "1::2::3",
  "1:2:3",
  "::g",
  "1:2:3:4::5:6:7:8",
];

export function allows(acl: readonly AclEntry[], perms: number, identities: readonly Identity[]): boolean {
  const matches = ({ scheme, id }: AclEntry, who: Identity): boolean => {
    if (scheme === "world") return true;
    if (scheme !== who.scheme) return false;
    return scheme === "ip" ? networks.get(id ?? "")?.test(who.id) === true : id === who.id;
  };
  return identities.some(
    (who) =>
      who.scheme === "super" || acl.some((entry) => (entry.perms & perms) !== 0 && matches(entry, who)),
  );
}

const usersOf = (identities: readonly Identity[]): Identity[] =>
  identities.filter(({ scheme }) => ["digest", "sasl", "x509"].includes(scheme));

/**
 * @param schemes which of `sasl` and `x509` are available.
 * @returns the ACL with `auth` expanded and duplicates removed; undefined if it is invalid.
 */
export function resolveAcl(
  acl: readonly AclEntry[] | null,
  identities: readonly Identity[],
  schemes: readonly string[] = [],
): AclEntry[] | undefined {
  const users = usersOf(identities).filter(({ scheme }) => scheme === "digest" || schemes.includes(scheme));
  const isValid = ({ scheme, id }: AclEntry): boolean =>
    (scheme === "auth" && users.length > 0) ||
    (scheme === "world" && id === "anyone") ||
    (scheme === "digest" && /^[^:]*:[^:]*$/.test(id ?? "")) ||
    (scheme === "sasl" && schemes.includes(scheme) && id !== null && id !== "") ||
    (scheme === "x509" && schemes.includes(scheme) && subjects.includes(id ?? "")) ||
    (scheme === "ip" && networks.has(id ?? ""));
  if (acl === null || acl.length === 0 || !acl.every(isValid)) return undefined;
  const all = acl.flatMap((entry) =>
    entry.scheme === "auth" ? users.map((user) => ({ perms: entry.perms, ...user })) : [entry],
  );
  const keys = all.map(aclEntryText);
  return all.filter((entry, at) => keys.indexOf(aclEntryText(entry)) === at);
}

export const aclEntryText = ({ perms, scheme, id }: AclEntry): string => `${scheme}:${id}:${perms}`;

/** The size of an ACL with one entry for each user. */
export function userBytes(identities: readonly Identity[]): number {
  return usersOf(identities).reduce((sum, { scheme, id }) => sum + 12 + scheme.length + textBytes(id), 0);
}

/** @returns the identities after a user has authenticated. */
export function withUser(identities: readonly Identity[], user: Identity): readonly Identity[] {
  const has = (list: readonly Identity[], { scheme, id }: Identity): boolean =>
    list.some((known) => known.scheme === scheme && known.id === id);
  const isSuper = has([...superUsers, { scheme: "digest", id: superDigest }], user);
  const proved = isSuper ? [user, { scheme: "super", id: "" }] : [user];
  return [...identities, ...proved.filter((one) => !has(identities, one))];
}
