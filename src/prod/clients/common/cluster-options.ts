// Public types. They must not depend on the types of Node.js.
import type { TlsOptions } from "./client-options.ts";

/** Which connections to a bookie cluster use TLS: those to the metadata servers, to the bookies, both or neither. */
export type ClusterTls = "all" | "metadata" | "bookies" | "none";

/** How a client of ledgers, streams or locks authenticates. */
export interface ClusterOptions {
  /** The CA, and this client's certificate and key: paths of PEM files, or their contents. */
  readonly tls?: TlsOptions | undefined;
  /**
   * Which connections to metadata servers and bookies use `tls`. There is no fallback to plaintext. A
   * `StreamClient` always uses it for write proxies. Default: `all`.
   */
  readonly clusterTls?: ClusterTls | undefined;
  /** The SASL login for the metadata servers, or the path of a JAAS file with a section `Client`. */
  readonly login?: string | { readonly user: string; readonly password: string } | undefined;
  /** Creates znodes that only the user of `login` may access. Default: false. */
  readonly zkEnableSecurity?: boolean;
}

export const clusterOptionNames: readonly (keyof ClusterOptions)[] = [
  "tls",
  "clusterTls",
  "login",
  "zkEnableSecurity",
];
export const clusterTlsValues: readonly ClusterTls[] = ["all", "metadata", "bookies", "none"];
