import type { MetadataState } from "../../../../core/metadata/state.ts";
import { aclEntryText } from "../model/acls.ts";
import { sameData, showData } from "../model/fields.ts";
import { sessionName, znodeName } from "../model/requests.ts";
import type { ModelState } from "../model/state.ts";
import type { Znodes } from "../model/znodes.ts";

export interface Difference {
  readonly about: readonly string[];
  readonly text: string;
}

const znodeKeys = [
  "czxid",
  "mzxid",
  "pzxid",
  "ctime",
  "mtime",
  "version",
  "aversion",
  "created",
  "owner",
  "container",
  "ttl",
] as const;
const sessionKeys = ["timeoutMs", "origin", "attachment", "sequence", "heardIndex"] as const;

const unless = (label: string, actual: unknown, expected: unknown): string | undefined =>
  actual === expected ? undefined : `${label} is ${actual}, expected ${expected}`;

function firstOf<K extends string>(
  keys: readonly K[],
  actual: Record<K, unknown>,
  expected: Record<K, unknown>,
): string | undefined {
  const key = keys.find((one) => actual[one] !== expected[one]);
  return key && unless(key, actual[key], expected[key]);
}

/** The figures that `mntr` reports. */
export function totalsOf(znodes: Znodes): {
  readonly ephemerals: number;
  readonly bytes: number;
  readonly expirable: number;
} {
  const totals = { ephemerals: 0, bytes: 0, expirable: 0 };
  for (const [path, { owner, data, container, ttl }] of znodes) {
    totals.bytes += path.length + (data?.length ?? 0);
    if (owner !== 0n) totals.ephemerals += 1;
    if (container || ttl > 0) totals.expirable += 1;
  }
  return totals;
}

/** Compares a state machine with the model. @param paths the znodes to compare; by default all, with the totals. */
export function stateDifference(
  state: MetadataState,
  model: ModelState,
  paths?: readonly string[],
): Difference | undefined {
  for (const id of new Set([...model.sessions.keys(), ...state.sessions.keys()])) {
    const text = sessionDifference(state, model, id);
    if (text !== undefined) return { about: [sessionName(id)], text };
  }
  for (const path of paths ?? model.znodes.keys()) {
    const text = znodeDifference(state, model, path);
    if (text !== undefined) return { about: [znodeName(path)], text };
  }
  const text =
    unless("the zxid", state.zxid, model.zxid) ??
    unless("the number of znodes", state.tree.size, model.znodes.size) ??
    (paths === undefined ? totalsDifference(state, model) : undefined);
  return text === undefined ? undefined : { about: [], text };
}

function totalsDifference({ tree }: MetadataState, { znodes }: ModelState): string | undefined {
  const { ephemerals, bytes, expirable } = totalsOf(znodes);
  const owners = new Set([...znodes.values()].map(({ owner }) => owner).filter((owner) => owner !== 0n));
  const acls = new Set([...znodes.values()].map(({ acl }) => acl.map(aclEntryText).join()));
  return (
    unless("the number of distinct ACLs", tree.aclCount, acls.size) ??
    unless("the number of znodes below the root", tree.descendantCount("/"), znodes.size - 1) ??
    unless("the number of ephemeral znodes", tree.ephemeralCount, ephemerals) ??
    unless("the number of their owners", [...tree.owners()].length, owners.size) ??
    unless("the number of containers and TTL znodes", tree.expirable.size, expirable) ??
    unless("the data size", tree.bytes, bytes)
  );
}

function sessionDifference(state: MetadataState, model: ModelState, id: bigint): string | undefined {
  const [actual, expected] = [state.sessions.get(id), model.sessions.get(id)];
  if (actual === undefined) return "it is missing";
  if (expected === undefined) return "it should not exist";
  return sameData(actual.password, expected.password)
    ? firstOf(sessionKeys, actual, expected)
    : "its password differs";
}

function znodeDifference({ tree }: MetadataState, model: ModelState, path: string): string | undefined {
  const [actual, expected] = [tree.get(path), model.znodes.get(path)];
  if (expected === undefined) return actual && "it should not exist";
  if (actual === undefined) return "it is missing";
  if (!sameData(actual.data, expected.data))
    return `its data is ${showData(actual.data)}, expected ${showData(expected.data)}`;
  const acl = actual.acl.map(({ perms, id }) => `${id.scheme}:${id.id}:${perms}`);
  return (
    firstOf(znodeKeys, actual, expected) ??
    unless("its ACL", acl.join(), expected.acl.map(aclEntryText).join()) ??
    unless(
      "its list of children",
      [...tree.childrenOf(path)].sort().join(),
      [...expected.children].sort().join(),
    )
  );
}
