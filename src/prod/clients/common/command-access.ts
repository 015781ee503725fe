import { LogError } from "../../../core/base/errors.ts";
import { type ClusterAccess, type OptionNames, readAccess } from "./cluster-access.ts";
import type { ClusterOptions, ClusterTls } from "./cluster-options.ts";

/** The variables from which commands take their credentials. */
export const accessVariables: { readonly [name in Parameters<OptionNames>[0]]: string } = {
  ca: "QUORUMLOG_CLIENT_CA",
  cert: "QUORUMLOG_CLIENT_CERT",
  key: "QUORUMLOG_CLIENT_KEY",
  clusterTls: "QUORUMLOG_CLUSTER_TLS",
  login: "QUORUMLOG_CLIENT_LOGIN",
  zkEnableSecurity: "QUORUMLOG_ZK_ENABLE_SECURITY",
};

let chosen: ClusterAccess | undefined;
const reported = new Set<string>();
const reportedMax = 100;

/** Sets the credentials of this process's command, from its flags or its configuration file. */
export function setCommandAccess(access: ClusterAccess): void {
  chosen = access;
}

/**
 * The credentials for every connection that this process's command opens; by default, those in the environment.
 * Servers and the library's clients never use them.
 * @throws LogError bad-configuration.
 */
export function commandAccess(): ClusterAccess {
  chosen ??= readAccess(environmentOptions(), (name) => ({
    key: accessVariables[name],
    origin: "environment",
  }));
  return chosen;
}

/** An empty variable is not set. @throws LogError bad-configuration. */
export function environmentOptions(): ClusterOptions {
  const get = (name: keyof typeof accessVariables): string => process.env[accessVariables[name]] ?? "";
  const [ca, cert, key, clusterTls, login] = [
    get("ca"),
    get("cert"),
    get("key"),
    get("clusterTls"),
    get("login"),
  ];
  const security = get("zkEnableSecurity").toLowerCase();
  if (!["", "true", "false"].includes(security))
    throw new LogError(
      "bad-configuration",
      `${accessVariables.zkEnableSecurity} is invalid; allowed: true or false`,
    );
  return {
    ...(ca && { tls: { ca, ...(cert && { cert }), ...(key && { key }) } }),
    ...(clusterTls && { clusterTls: clusterTls.toLowerCase() as ClusterTls }),
    ...(login && { login }),
    zkEnableSecurity: security === "true",
  };
}

/** Prints a hint if this process is a command, whose own time limit may expire before an error can include it. */
export function hintToCommand(why: string): void {
  if (chosen !== undefined) warnOnce(why);
}

/**
 * Reports once that a server failed verification, for a process without a log. The call itself goes on with the other
 * servers, and may succeed.
 */
export function warnOnce(why: string): void {
  if (reported.has(why) || reported.size >= reportedMax) return;
  reported.add(why);
  if (chosen === undefined) process.emitWarning(why, "QuorumlogWarning");
  else process.stderr.write(`warning: ${why}\n`);
}
