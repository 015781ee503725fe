import type { Account, Acl, Grant } from "../../../../core/broker/access/acl.ts";
import { type AddressPattern, addressPattern } from "../../../../core/broker/access/address-pattern.ts";
import { retryTopicOf } from "../../../../core/broker/protocol/codes.ts";
import { topicName } from "../../../../core/broker/protocol/request-rules.ts";
import {
  InvalidRequest,
  list,
  matching,
  optional,
  type Shape,
} from "../../../../core/broker/protocol/shapes.ts";
import { mappingOf, readYamlFile } from "./yaml-file.ts";

const itemsMax = 100_000;
const grants: ReadonlyMap<unknown, Grant> = new Map([
  ["DENY", "DENY"],
  ["PUB", "PUB"],
  ["SUB", "SUB"],
  ["PUB|SUB", "PUB|SUB"],
  ["SUB|PUB", "PUB|SUB"],
]);

function must(path: string, expected: string): never {
  throw new InvalidRequest(`${path} must be ${expected}`);
}

const grant: Shape<Grant> = (value, path) => grants.get(value) ?? must(path, "DENY, PUB, SUB or PUB|SUB");
const addresses: Shape<AddressPattern> = (value, path) =>
  (typeof value === "string" ? addressPattern(value) : undefined) ??
  must(path, "IP addresses such as 10.0.0.1, 10.0.*.*, 10.0.0.1-100 or 10.0.0.{1,2}, separated by commas");
/** gRPC clients put the access key into a header, between a `=` and a comma. */
export const accessKey: Shape<string> = matching(
  (value) => /^[!-~]{1,128}$/.test(value) && !value.includes(","),
  "1 to 128 ASCII characters, without spaces or commas",
);
/** RocketMQ has the same minimum. */
export const secretKey: Shape<string> = matching((value) => value.length > 6, "at least 7 characters");
const flag = matching((value) => /^(true|false)$/i.test(value), "true or false");

function permissions(value: unknown, path: string): ReadonlyMap<string, Grant> {
  const found = new Map<string, Grant>();
  const entry: Shape<void> = (item, at) => {
    const [name, granted, extra] = typeof item === "string" ? item.split("=").map((one) => one.trim()) : [];
    if (granted === undefined || extra !== undefined) must(at, "NAME=PERMISSION, such as orders=PUB");
    const checked = topicName(name, `the name in ${at}`);
    if (checked.startsWith(retryTopicOf("")))
      throw new InvalidRequest(`${at} names a retry topic; list its group in groupPerms instead`);
    if (found.has(checked)) throw new InvalidRequest(`${at} repeats ${checked}; keep one entry`);
    found.set(checked, grant(granted, `the permission in ${at}`));
  };
  optional(list(entry, itemsMax))(value, path);
  return found;
}

const account: Shape<Account> = (value, path) => {
  const given = mappingOf(value, path, [
    "accessKey",
    "secretKey",
    "whiteRemoteAddress",
    "admin",
    "defaultTopicPerm",
    "defaultGroupPerm",
    "topicPerms",
    "groupPerms",
  ]);
  const read = <T>(key: keyof typeof given, shape: Shape<T>): T =>
    shape(given[key] === "" ? undefined : given[key], `${path}.${key}`);
  return {
    accessKey: read("accessKey", accessKey),
    secretKey: read("secretKey", secretKey),
    whiteRemoteAddress: read("whiteRemoteAddress", optional(addresses)),
    admin: read("admin", optional(flag))?.toLowerCase() === "true",
    defaultTopicPerm: read("defaultTopicPerm", optional(grant)) ?? "DENY",
    defaultGroupPerm: read("defaultGroupPerm", optional(grant)) ?? "DENY",
    topicPerms: read("topicPerms", permissions),
    groupPerms: read("groupPerms", permissions),
  };
};

function aclOf(document: unknown): Acl {
  const given = mappingOf(document, "the file", ["globalWhiteRemoteAddresses", "accounts", "dataVersion"]);
  const all = <T>(key: keyof typeof given, item: Shape<T>): readonly T[] =>
    optional(list(item, itemsMax))(given[key], key) ?? [];
  const accounts = new Map<string, Account>();
  for (const [at, one] of all("accounts", account).entries()) {
    if (accounts.has(one.accessKey))
      throw new InvalidRequest(`accounts[${at}] repeats the accessKey of an earlier account`);
    accounts.set(one.accessKey, one);
  }
  const globalWhiteRemoteAddresses = all("globalWhiteRemoteAddresses", addresses);
  if (accounts.size + globalWhiteRemoteAddresses.length === 0)
    throw new InvalidRequest("it admits no client; add an account");
  return { accounts, globalWhiteRemoteAddresses };
}

/** Reads RocketMQ's `plain_acl.yml`. @throws LogError bad-configuration */
export const readAclFile = (file: string): Acl => readYamlFile(file, aclOf);
