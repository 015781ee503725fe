import { LogError } from "../../../core/base/errors.ts";
import type { Login } from "../../../core/metadata/digest-md5.ts";
import { latest, type NamedFiles, sourceOf } from "../../platform/process/watched-files.ts";
import { readLogin } from "../../platform/tls/jaas.ts";
import { readTls, type TlsMaterial } from "../../platform/tls/tls-files.ts";
import { checkedObject, checkedSwitch, checkedTls, shown } from "./client-input.ts";
import type { TlsOptions } from "./client-options.ts";
import { type ClusterOptions, type ClusterTls, clusterTlsValues } from "./cluster-options.ts";
import { settingsOf } from "./tls-options.ts";

/** The validated credentials with which a process connects to metadata servers and bookies. */
export interface ClusterAccess {
  readonly tls: TlsMaterial | undefined;
  readonly clusterTls: ClusterTls;
  readonly login: Login | undefined;
  readonly zkEnableSecurity: boolean;
  /** `user:password` of a further identity on the metadata servers, in the scheme `digest`. */
  readonly digest?: string;
}

export const plainAccess: ClusterAccess = {
  tls: undefined,
  clusterTls: "none",
  login: undefined,
  zkEnableSecurity: false,
};

/** A process that has a certificate uses it on every connection. */
export function defaultClusterTls(hasTls: boolean): ClusterTls {
  return hasTls ? "all" : "none";
}

/** @returns undefined if that hop is plaintext. */
export function tlsTo(
  hop: "metadata" | "bookies",
  { tls, clusterTls }: ClusterAccess,
): TlsMaterial | undefined {
  return clusterTls === "all" || clusterTls === hop ? tls : undefined;
}

/** What the user calls each option, and where it was set. */
export type OptionNames = (name: keyof TlsOptions | Exclude<keyof ClusterOptions, "tls">) => {
  readonly key: string;
  readonly origin: string;
};

const libraryNames: OptionNames = (name) => ({
  key: name === "ca" || name === "cert" || name === "key" ? `tls.${name}` : name,
  origin: "options",
});

/**
 * Validates options, and reads their files.
 * @throws LogError bad-configuration.
 */
export function readAccess(options: ClusterOptions, named: OptionNames = libraryNames): ClusterAccess {
  const files = checkedTls(options.tls);
  const { clusterTls = defaultClusterTls(files !== undefined) } = options;
  const fault = (text: string): LogError => new LogError("bad-configuration", text);
  const tlsIs = `${named("clusterTls").key} is ${shown(clusterTls)}`;
  if (!clusterTlsValues.includes(clusterTls))
    throw fault(`${tlsIs}; allowed: ${clusterTlsValues.join(", ")}`);
  if (clusterTls !== "none" && files === undefined)
    throw fault(`${tlsIs}, but ${named("ca").key} is not set`);
  const login = loginOf(options.login);
  const zkEnableSecurity = checkedSwitch(options.zkEnableSecurity ?? false, "zkEnableSecurity");
  if (zkEnableSecurity && login === undefined)
    throw fault(
      `${named("zkEnableSecurity").key} needs the user that ACLs will name: set ${named("login").key}`,
    );
  return { tls: files && readTls(settingsOf(files, named)), clusterTls, login, zkEnableSecurity };
}

function loginOf(login: ClusterOptions["login"]): Login | undefined {
  if (login === undefined) return undefined;
  if (typeof login === "string") return readLogin(login);
  const { user, password } = checkedObject("login", login);
  if ([user, password].every((text) => typeof text === "string" && text !== "")) return { user, password };
  throw new LogError(
    "bad-configuration",
    "login needs a user and a password, or must be the path of a JAAS file",
  );
}

/** The same credentials, as options of the library's clients. */
export function optionsOf({ tls, login, digest: _, ...rest }: ClusterAccess): ClusterOptions {
  return {
    ...rest,
    ...(tls && { tls: { ...tlsOptionsOf(latest(tls)), ...validFilesOf(tls) } }),
    ...(login && { login: latest(login), ...validFilesOf(login) }),
  };
}

function tlsOptionsOf({ ca, cert, key }: TlsMaterial): TlsOptions {
  return cert === undefined || key === undefined ? { ca } : { ca, cert, key };
}

/** A client reloads only what it is given as a path. */
function validFilesOf(value: object): NamedFiles | undefined {
  const source = sourceOf(value);
  return source?.fault === undefined ? source?.files : undefined;
}
