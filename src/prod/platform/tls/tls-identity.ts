import type { PeerCertificate } from "node:tls";

/** Client permissions. Each one includes those before it. */
export const actions = ["read", "append", "admin"] as const;
/** What a client asks permission for. By default `append` includes `read`, and `admin` includes both. */
export type Action = (typeof actions)[number];

/** The role that a certificate's units (OU) grant: a cluster node, or a client with a permission. */
export type Role = Action | "node";

/** The remote end of a connection, according to its verified certificate. */
export interface Identity {
  /** The certificate's common name. For a node, this is its id. */
  readonly name: string;
  readonly roles: readonly Role[];
}

/**
 * Whether a client may perform an action.
 * @param identity undefined for a client without a certificate, if none is required.
 */
export type Authorise = (identity: Identity | undefined, action: Action) => boolean;

/**
 * Authorises by the certificate's roles. An anonymous client, admitted by `tlsClientAuth=false`, may append
 * and read but not administer.
 */
export const authoriseByRole: Authorise = (identity, action) =>
  (identity?.roles ?? ["append"]).some(
    (role) => role !== "node" && actions.indexOf(role) >= actions.indexOf(action),
  );

type Subject = PeerCertificate["subject"];

/** The identity in a certificate's subject. Units that are not roles are ignored. */
export function identityOf(subject: Partial<Subject> | undefined): Identity {
  const list = (value: string | string[] | undefined): string[] =>
    value === undefined ? [] : Array.isArray(value) ? value : [value];
  const units = list(subject?.OU as string | string[] | undefined);
  const [name = ""] = list(subject?.CN as string | string[] | undefined);
  return {
    name,
    roles: units.filter((unit): unit is Role => unit === "node" || actions.includes(unit as Action)),
  };
}

/** `alice (read, append)`, for messages. */
export function describe({ name, roles }: Identity): string {
  return `${JSON.stringify(name)} (${roles.length === 0 ? "no role" : roles.join(", ")})`;
}
