import type { Metadata } from "@grpc/grpc-js";
import { joinGroup, type Need, publish, subscribe } from "../../../../core/broker/access/needs.ts";
import { proxyFields } from "../../../../core/broker/access/signatures.ts";
import type { Fields } from "../../../../core/broker/protocol/remoting.ts";
import type { Named } from "../proxy/grpc-status.ts";

/** A request of a gRPC client, with the header fields that identify that client to a broker. */
export interface FromCaller {
  readonly caller?: Fields | undefined;
}

/** Calls share their connections to brokers, so what a client adds to a header is bounded. */
const headerCharsMax = 512;

/** The brokers verify these fields themselves, whether or not the proxy has an ACL. @param peer HOST:PORT. */
export function callerFields(metadata: Metadata, peer: string): Fields {
  const header = (name: string): string => String(metadata.get(name)[0] ?? "").slice(0, headerCharsMax);
  const address = { [proxyFields.client]: peer.replace(/:\d+$/, "").replace(/^\[|\]$/g, "") };
  const authorization = header("authorization");
  const accessKey = /\bCredential=([^,\s]+)/.exec(authorization)?.[1];
  if (accessKey === undefined) return address;
  return {
    ...address,
    AccessKey: accessKey,
    Signature: /\bSignature=(\w+)/.exec(authorization)?.[1] ?? "",
    [proxyFields.signedTime]: header("x-mq-date-time"),
  };
}

/** The members of all requests that name a topic or a group. Any nested message may be absent. */
interface Names {
  readonly topic?: Named | null;
  readonly group?: Named | null;
  readonly messages?: readonly Names[];
  readonly messageQueue?: Names | null;
}

const nameOf = (named: Named | null | undefined): string => named?.name ?? "";
const anyAccount = (): readonly Need[] => [];
const member = ({ group }: Names): readonly Need[] =>
  nameOf(group) === "" ? [] : [joinGroup(nameOf(group))];
const consumer = ({ group, topic, messageQueue }: Names): readonly Need[] => [
  joinGroup(nameOf(group)),
  subscribe(nameOf(topic ?? messageQueue?.topic)),
];

const accessByMethod: ReadonlyMap<string, (request: Names) => readonly Need[]> = new Map([
  ["QueryRoute", anyAccount],
  ["QueryAssignment", consumer],
  ["SendMessage", ({ messages = [] }: Names) => messages.map(({ topic }) => publish(nameOf(topic)))],
  ["EndTransaction", ({ topic }: Names) => [publish(nameOf(topic))]],
  ["ReceiveMessage", consumer],
  ["PullMessage", consumer],
  ["UpdateOffset", consumer],
  ["GetOffset", consumer],
  ["QueryOffset", ({ messageQueue }: Names) => [subscribe(nameOf(messageQueue?.topic))]],
  ["AckMessage", consumer],
  ["ChangeInvisibleDuration", consumer],
  ["ForwardMessageToDeadLetterQueue", consumer],
  ["Heartbeat", member],
  ["NotifyClientTermination", member],
  ["Telemetry", anyAccount],
]);

/** A method that is not listed is refused, because no gRPC client has the rights of an admin. */
export const needsOfCall = (method: string, request: unknown): readonly Need[] =>
  accessByMethod.get(method)?.((request ?? {}) as Names) ?? [{ kind: "admin" }];
