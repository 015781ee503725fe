import { deadLetterTopicOf, retryTopicOf } from "../protocol/codes.ts";
import type { RemotingCommand } from "../protocol/remoting.ts";
import type { AddressPattern } from "./address-pattern.ts";
import type { Need } from "./needs.ts";
import { type AccessKeys, type Hmac, hasValidSignature, proxyFields } from "./signatures.ts";

export type Grant = "DENY" | "PUB" | "SUB" | "PUB|SUB";

/** An account of `plain_acl.yml`. */
export interface Account extends AccessKeys {
  readonly admin: boolean;
  /** From these addresses, the access key is accepted without a valid signature. */
  readonly whiteRemoteAddress: AddressPattern | undefined;
  readonly defaultTopicPerm: Grant;
  readonly defaultGroupPerm: Grant;
  readonly topicPerms: ReadonlyMap<string, Grant>;
  readonly groupPerms: ReadonlyMap<string, Grant>;
}

export interface Acl {
  /** Clients at these addresses may do everything. */
  readonly globalWhiteRemoteAddresses: readonly AddressPattern[];
  /** By access key. */
  readonly accounts: ReadonlyMap<string, Account>;
}

/** An authenticated client. @returns why it lacks one of the rights; undefined if it has them all. */
export type Caller = (needs: readonly Need[]) => string | undefined;
const unrestricted: Caller = () => undefined;

const [retryPrefix, deadLetterPrefix] = [retryTopicOf(""), deadLetterTopicOf("")];
const unsigned = "access denied: the request is not signed; give the client an access key and a secret key";
/** The same for an unknown account, so that responses do not reveal which access keys exist. */
const wrongKeys = "access denied: the access key is unknown, or the signature does not match its secret key";

function permits(account: Account, need: Need): boolean {
  const { admin, topicPerms, groupPerms } = account;
  if (need.kind === "admin") return admin;
  // As in RocketMQ before 5.1.1, an admin account that lists topics or groups is bound by its permissions.
  if (admin && topicPerms.size + groupPerms.size === 0) return true;
  const mayJoin = (group: string): boolean =>
    (groupPerms.get(group) ?? account.defaultGroupPerm).includes("SUB");
  const { kind, name } = need;
  if (kind === "group") return mayJoin(name);
  // Clients send traces with the application's account, and do not report a refusal.
  if (kind === "trace") return topicPerms.get(name) !== "DENY";
  // An entry for a system topic opens its messages, except those of a topic that is denied by name.
  if (need.kind === "origin" && topicPerms.get(need.holder)?.includes("SUB"))
    return topicPerms.get(name) !== "DENY";
  // A group's consumers both read and write its retry topic.
  if (name.startsWith(retryPrefix)) return mayJoin(name.slice(retryPrefix.length));
  const listed = topicPerms.get(name);
  // Dead letters may come from any topic, so the default for topics is not enough.
  if (
    listed === undefined &&
    name.startsWith(deadLetterPrefix) &&
    !mayJoin(name.slice(deadLetterPrefix.length))
  )
    return false;
  return (listed ?? account.defaultTopicPerm).includes(kind === "publish" ? "PUB" : "SUB");
}

function describe(need: Need): string {
  if (need.kind === "admin") return "admin: true";
  const name = need.name.slice(0, 255);
  if (need.kind === "group") return `SUB on the group ${name}`;
  if (need.kind === "origin") return `SUB on the topic ${name}, from which a message in ${need.holder} came`;
  if (name.startsWith(retryPrefix)) return `SUB on the group ${name.slice(retryPrefix.length)}`;
  return `${need.kind === "subscribe" ? "SUB" : "PUB"} on the topic ${name}`;
}

interface ClientConnection {
  disconnect(): void;
}

/** Authenticates requests and decides what their senders may do. */
export class BrokerAcl {
  private acl: Acl;
  /** The access key that each connection used last. */
  private readonly accessKeys = new Map<ClientConnection, string>();
  /** Requests refused since this process started. */
  readonly refused = { authentication: 0, permission: 0 };
  /** Receives each of them, with the client's address and a reason that contains no secret. */
  onRefused: (address: string, why: string) => void = () => undefined;
  private readonly hmac: Hmac;
  private readonly areAdminsUnrestricted: boolean;

  /** @param areAdminsUnrestricted whether the topics and groups that an admin account lists are ignored. */
  constructor(acl: Acl, hmac: Hmac, areAdminsUnrestricted = false) {
    this.areAdminsUnrestricted = areAdminsUnrestricted;
    this.acl = acl;
    this.hmac = hmac;
  }

  /** Disconnects the clients of removed accounts, which would otherwise keep their queues and their waiting pulls. */
  replace(acl: Acl): void {
    this.acl = acl;
    for (const [connection, accessKey] of this.accessKeys)
      if (!acl.accounts.has(accessKey)) connection.disconnect();
  }

  closed(connection: ClientConnection): void {
    this.accessKeys.delete(connection);
  }

  /** @param address the IP address of the connection. @returns the caller, or why it is refused. */
  authenticate(
    request: Pick<RemotingCommand, "fields" | "body">,
    address: string,
    connection?: ClientConnection,
  ): Caller | string {
    const { AccessKey: accessKey, [proxyFields.client]: client = address } = request.fields;
    // Anyone can claim to be a proxy, and a proxy's address must not admit its clients. So both must match.
    const admits = (patterns: readonly (AddressPattern | undefined)[]): boolean =>
      [address, client].every((one) => patterns.some((matches) => matches?.(one)));
    if (admits(this.acl.globalWhiteRemoteAddresses)) return unrestricted;
    const account = this.acl.accounts.get(accessKey ?? "");
    const isSigned = hasValidSignature(this.hmac, account?.secretKey ?? "", request);
    if (account === undefined || !(isSigned || admits([account.whiteRemoteAddress]))) {
      this.refused.authentication += 1;
      const why = accessKey === undefined ? unsigned : wrongKeys;
      // An unknown access key may be a secret key in the wrong place.
      this.onRefused(address, account ? `access denied: wrong signature for the account ${accessKey}` : why);
      return why;
    }
    // The signature of a gRPC client does not cover the request, so it is worth less.
    const isGrpc = proxyFields.signedTime in request.fields;
    // The connection of a gRPC proxy serves many accounts.
    if (connection !== undefined && !isGrpc) this.accessKeys.set(connection, account.accessKey);
    const isBound = !(account.admin && this.areAdminsUnrestricted);
    return (needs) => {
      const missing = needs.find(
        (need) => (isBound && !permits(account, need)) || (isGrpc && need.kind === "admin"),
      );
      if (missing === undefined) return undefined;
      this.refused.permission += 1;
      const why =
        isGrpc && missing.kind === "admin"
          ? "access denied: gRPC clients cannot send admin requests"
          : `access denied: the account ${account.accessKey} needs ${describe(missing)}`;
      this.onRefused(address, why);
      return why;
    };
  }
}
