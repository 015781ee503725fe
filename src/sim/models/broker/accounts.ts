import { crc32c } from "../../../core/base/crc32c.ts";
import { utf8 } from "../../../core/base/utf8.ts";
import { type Account, BrokerAcl, type Grant } from "../../../core/broker/access/acl.ts";
import type { Hmac } from "../../../core/broker/access/signatures.ts";
import { traceTopic } from "./workload/names.ts";

/** A checksum replaces HMAC-SHA1, which would take most of a run's time. */
export const keyedChecksum: Hmac = (secret, parts) =>
  [secret, ...parts]
    .map((part) => (typeof part === "string" ? utf8(part) : part))
    .reduce((sum, bytes) => crc32c(bytes, 0, bytes.length, sum), 0)
    .toString(16);

export const adminAccount = "root";
export const secretOf = (accessKey: string): string => `secret of ${accessKey}`;

const grants = (byName: { readonly [name: string]: Grant }): ReadonlyMap<string, Grant> =>
  new Map(Object.entries(byName));
const account = (accessKey: string, rest: Partial<Account>): [string, Account] => [
  accessKey,
  {
    accessKey,
    secretKey: secretOf(accessKey),
    admin: false,
    whiteRemoteAddress: undefined,
    defaultTopicPerm: "DENY",
    defaultGroupPerm: "DENY",
    topicPerms: new Map(),
    groupPerms: new Map(),
    ...rest,
  },
];

/** The access control of the brokers in runs that enable it. */
export function accessControl(areAdminsUnrestricted: boolean): BrokerAcl {
  const accounts = new Map([
    account(adminAccount, {
      admin: true,
      topicPerms: grants(areAdminsUnrestricted ? { orders: "DENY" } : {}),
    }),
    account("producer", { topicPerms: grants({ orders: "PUB", bulk: "PUB|SUB" }) }),
    account("consumer", {
      topicPerms: grants({ quiet: "SUB", bulk: "SUB", "%DLQ%failing": "SUB" }),
      groupPerms: grants({ "pull-b": "SUB", "pop-a": "PUB|SUB", "pull-a": "PUB" }),
    }),
    account("trusted", {
      defaultTopicPerm: "PUB|SUB",
      defaultGroupPerm: "SUB",
      topicPerms: grants({ bulk: "DENY", order: "PUB", [traceTopic]: "DENY" }),
      groupPerms: grants({ "pull-b": "DENY", a: "DENY" }),
    }),
  ]);
  return new BrokerAcl({ accounts, globalWhiteRemoteAddresses: [] }, keyedChecksum, areAdminsUnrestricted);
}
