import { LogError } from "../../../core/base/errors.ts";
import { readTls, type ServerTls, type TlsOwner } from "../../platform/tls/tls-files.ts";
import { checkExposure, type Listener } from "./exposure.ts";
import type { ReaderOf } from "./reader.ts";
import { apachePath, type RulesOf, trueOrFalse } from "./rules.ts";

export interface TlsValues {
  allowInsecure: boolean;
  tlsCert: string;
  tlsKey: string;
  tlsCa: string;
  tlsClientAuth: boolean;
}

/** quorumlog's own keys in Apache configuration files. */
export const tlsRules: RulesOf<TlsValues> = {
  allowInsecure: trueOrFalse(false),
  tlsCert: apachePath("a PEM file"),
  tlsKey: apachePath("a PEM file"),
  tlsCa: apachePath("a PEM file"),
  tlsClientAuth: trueOrFalse(true),
};

const fileKeys = ["tlsCert", "tlsKey", "tlsCa"] as const;

export interface Serving {
  /** Each identity that the certificate must have. If there is none, its owner is not checked. */
  readonly owners: readonly TlsOwner[];
  /** The listeners that TLS protects. */
  readonly listeners: readonly Listener[];
}

/** For a server whose certificate must name every host that it listens on. */
export function servingOn(listeners: readonly Listener[], node: string | undefined, dials: boolean): Serving {
  const hosts = new Set(listeners.map(({ host }) => host));
  return { listeners, owners: [...hosts].map((host) => ({ node, host, dials })) };
}

/**
 * Reads a server's certificates, or checks that a server without them listens only on loopback.
 * @returns undefined without TLS, or after reporting a problem.
 */
export function readServerTls(
  config: ReaderOf<TlsValues>,
  { owners, listeners }: Serving,
): ServerTls | undefined {
  const given = fileKeys.filter((key) => config.has(key));
  if (given.length === 0) {
    for (const listener of listeners) checkExposure(config, listener, true);
    return undefined;
  }
  const valid = given.filter((key) => config.valid(key) !== undefined);
  for (const key of fileKeys)
    if (!config.has(key)) config.missing(key, `, since ${given.join(" and ")} is given`);
  if (valid.length < fileKeys.length) return undefined;
  const own = { cert: config.setting("tlsCert"), key: config.setting("tlsKey") };
  const files = { ca: config.setting("tlsCa"), own };
  try {
    return { material: readTls(files, ...owners), clientAuth: config.get("tlsClientAuth") };
  } catch (error) {
    if (!(error instanceof LogError)) throw error;
    config.report(error);
    return undefined;
  }
}
