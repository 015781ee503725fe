import { type Command, Option } from "commander";
import { readAccess } from "../../prod/clients/common/cluster-access.ts";
import { type ClusterOptions, clusterTlsValues } from "../../prod/clients/common/cluster-options.ts";
import {
  accessVariables,
  environmentOptions,
  setCommandAccess,
} from "../../prod/clients/common/command-access.ts";
import { type TlsRequest, withTlsOptions } from "../command/client-options.ts";

const flags = {
  clusterTls: "--cluster-tls",
  login: "--login",
  zkEnableSecurity: "--zk-enable-security",
} as const;

/** Adds the options of a command that connects to metadata servers and bookies. */
export function withClusterOptions(command: Command): Command {
  const option = (name: keyof typeof flags, value: string, doc: string): Option =>
    new Option(`${flags[name]}${value}`, `${doc} (env: ${accessVariables[name]})`);
  return withTlsOptions(command)
    .addOption(
      option(
        "clusterTls",
        " <hops>",
        "where TLS applies; by default to metadata servers and bookies",
      ).choices(clusterTlsValues),
    )
    .addOption(option("login", " <file>", "log in to the metadata servers with this JAAS file"))
    .addOption(option("zkEnableSecurity", "", "create znodes that only that user may access"));
}

/** Applies those options, if the command has them, to all its connections. @throws LogError bad-configuration. */
export function applyClusterOptions(command: Command, tls: TlsRequest | undefined): void {
  if (!command.options.some(({ long }) => long === flags.clusterTls)) return;
  const { clusterTls, login, zkEnableSecurity } = command.opts<ClusterOptions>();
  const options: ClusterOptions = {
    ...environmentOptions(),
    ...(tls && { tls: tls.files }),
    ...(clusterTls && { clusterTls }),
    ...(login && { login }),
    ...(zkEnableSecurity && { zkEnableSecurity }),
  };
  setCommandAccess(
    readAccess(options, (name) =>
      name === "ca" || name === "cert" || name === "key"
        ? { key: `--tls-${name}`, origin: tls?.origins[name] ?? "default" }
        : { key: `${flags[name]} (${accessVariables[name]})`, origin: "command line" },
    ),
  );
}
