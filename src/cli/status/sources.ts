import { Argument, type Command, InvalidArgumentError, Option } from "commander";
import { parseNamespaceUri } from "../../core/stream/namespace-uri.ts";
import type { Seed, Sources } from "../../operate/inspect/collect/collector.ts";
import type { Protocol } from "../../operate/inspect/collect/prober.ts";
import { canonical } from "../../operate/inspect/snapshot.ts";
import { commandAccess } from "../../prod/clients/common/command-access.ts";
import { defaultNameServer, defaultPeers } from "../../prod/platform/process/defaults.ts";
import { type Host, thisMachineOnly } from "../../prod/platform/process/hosts.ts";
import { nodeListAllowed, parseNodes } from "../../prod/platform/process/peer-list.ts";
import { clientKeys } from "../../prod/servers/broker/access/client-keys.ts";
import { metadataOption, namespaceOption, rootOption, serverList } from "../client/addresses.ts";
import { applyClusterOptions, withClusterOptions } from "../client/cluster-options.ts";
import { type ClientValues, tlsOf } from "../command/client-options.ts";
import { durationMs } from "../command/commander.ts";
import { hostsOption } from "../command/hosts-option.ts";
import { seedsOn } from "./host-seeds.ts";

interface Values extends ClientValues {
  readonly hosts?: readonly Host[];
  readonly peers: string;
  readonly metadata: string;
  readonly namespace: string;
  readonly root: string;
  readonly nameServer: string;
}

const services = ["hosts", "peers", "metadata", "namespace", "nameServer"] as const;

function peerList(text: string): string {
  if (parseNodes(text) !== undefined) return text;
  throw new InvalidArgumentError(`Allowed: ${nodeListAllowed}.`);
}

/** Adds the arguments and options that say where a cluster is, and how to connect to it. */
export function withSourceOptions(command: Command, timeout: string): Command {
  const addresses = (text: string, earlier: readonly string[] = []): readonly string[] => [
    ...earlier,
    ...serverList(",")(text).split(","),
  ];
  return withClusterOptions(
    command
      .addArgument(
        new Argument(
          "[address...]",
          "a log node, a metadata server or a name server, as HOST:PORT",
        ).argParser(addresses),
      )
      .addOption(hostsOption())
      .addOption(
        new Option("--peers <list>", "log nodes")
          .default(defaultPeers)
          .env("QUORUMLOG_PEERS")
          .argParser(peerList),
      )
      .addOption(metadataOption())
      .addOption(
        new Option("--name-server <list>", "the name servers")
          .default(defaultNameServer)
          .env("NAMESRV_ADDR")
          .argParser(serverList(";")),
      )
      .addOption(namespaceOption())
      .addOption(rootOption())
      .addOption(
        new Option("--timeout <time>", "how long a server may take to respond")
          .default(durationMs(timeout), timeout)
          .argParser(durationMs),
      ),
  );
}

/**
 * Addresses on the command line replace those in the environment, which replace the defaults.
 * @throws LogError bad-configuration
 */
export function sourcesOf(command: Command): Sources {
  const values = command.opts<Values>();
  const addresses: readonly string[] = command.processedArgs[0] ?? [];
  const from = (name: string): string | undefined => command.getOptionValueSource(name);
  const has = (source: string): boolean => services.some((name) => from(name) === source);
  const source = addresses.length > 0 || has("cli") ? "cli" : has("env") ? "env" : "default";
  const seeds = (name: (typeof services)[number], protocol: Protocol, list: readonly string[]): Seed[] =>
    from(name) === source
      ? list.map((address) => ({ address, protocol, isOptional: source === "default" }))
      : [];
  const namespace = parseNamespaceUri(values.namespace);
  const all = [
    ...(parseNodes(values.peers) ?? []).flatMap(({ address, otherwise }) =>
      seeds("peers", "grpc", [address]).map((seed) => ({ ...seed, otherwise: otherwise?.address })),
    ),
    ...seeds("metadata", "metadata", values.metadata.split(",")),
    ...seeds("namespace", "metadata", namespace.servers.split(",")),
    ...seeds("nameServer", "name-server", values.nameServer.split(";")),
    ...(source === "default" || from("hosts") === source ? seedsOn(values.hosts ?? [thisMachineOnly]) : []),
    ...addresses.map((address) => ({ address, protocol: undefined, isOptional: false })),
  ];
  const isGiven = (name: string): boolean =>
    from(name) === "cli" || (from(name) === "env" && source !== "cli");
  applyClusterOptions(command, tlsOf(values, command));
  return {
    seeds: all.filter(
      (seed, at) => all.findIndex((one) => canonical(one.address) === canonical(seed.address)) === at,
    ),
    paths: [...(isGiven("root") ? [values.root] : []), ...(isGiven("namespace") ? [namespace.path] : [])],
    credentials: { access: commandAccess(), keys: clientKeys() },
    timeoutMs: values.timeout,
  };
}
