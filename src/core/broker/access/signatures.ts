import type { Fields, RemotingCommand } from "../protocol/remoting.ts";

/** HMAC-SHA1 of the concatenated parts. It is a port because a body of 4 MiB needs a native implementation. */
export type Hmac = (
  secret: string,
  parts: readonly (string | Uint8Array)[],
  encoding: "base64" | "hex",
) => string;

export interface AccessKeys {
  readonly accessKey: string;
  readonly secretKey: string;
}

/**
 * Header fields with which the gRPC proxy passes on its client's address and signed time. The proxy has no
 * rights of its own.
 */
export const proxyFields = { client: "ProxiedFor", signedTime: "SignedTime" } as const;

/** Clients before 4.9.4 add this field after they have signed. */
const uniqueKeyQuery = "_UNIQUE_KEY_QUERY";

type Signed = Pick<RemotingCommand, "fields" | "body">;

/** A remoting client signs the values of its fields, ordered by name, and then the body. */
function signatureOf(hmac: Hmac, secret: string, { fields, body }: Signed, skipped?: string): string {
  const names = Object.keys(fields).filter((name) => name !== "Signature" && name !== skipped);
  const values = names.sort().map((name) => fields[name]);
  return hmac(secret, [values.join(""), body], "base64");
}

export function signedFields(hmac: Hmac, { accessKey, secretKey }: AccessKeys, request: Signed): Fields {
  const fields = { ...request.fields, AccessKey: accessKey };
  return { ...fields, Signature: signatureOf(hmac, secretKey, { fields, body: request.body }) };
}

/** Takes the same time wherever the texts differ. */
function sameInConstantTime(given: string, expected: string): boolean {
  let difference = given.length ^ expected.length;
  for (let at = 0; at < expected.length; at++) difference |= given.charCodeAt(at) ^ expected.charCodeAt(at);
  return difference === 0;
}

export function hasValidSignature(hmac: Hmac, secret: string, request: Signed): boolean {
  const { Signature: given = "", [proxyFields.signedTime]: time } = request.fields;
  // A gRPC client signs only its time. Without the check of its form, the content and signature of any
  // remoting request would serve as a credential for every other request.
  if (time !== undefined)
    return (
      /^\d{8}T\d{6}Z$/.test(time) && sameInConstantTime(given.toLowerCase(), hmac(secret, [time], "hex"))
    );
  const matches = (skipped?: string): boolean =>
    sameInConstantTime(given, signatureOf(hmac, secret, request, skipped));
  return matches() || (uniqueKeyQuery in request.fields && matches(uniqueKeyQuery));
}
