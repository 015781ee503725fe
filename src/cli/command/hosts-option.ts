import { type Command, InvalidArgumentError, Option } from "commander";
import {
  type Host,
  hostsAllowed,
  hostsVariable,
  metadataOn,
  nameServersOn,
  namespaceOn,
  parseHosts,
  peersAt,
} from "../../prod/platform/process/hosts.ts";

export function hostList(text: string): readonly Host[] {
  const hosts = parseHosts(text);
  if (hosts !== undefined) return hosts;
  throw new InvalidArgumentError(`Allowed: ${hostsAllowed}.`);
}

export const hostsOption = (): Option =>
  new Option("--hosts <list>", 'the machines that run "quorumlog serve all"')
    .env(hostsVariable)
    .argParser(hostList);

/** Adds `--hosts`, which sets the command's other addresses. One of those overrides it, unless it is a variable and `--hosts` a flag. */
export function withHosts(command: Command): Command {
  return command.addOption(hostsOption()).hook("preAction", () => {
    const { hosts, group = "" } = command.opts<{ hosts?: readonly Host[]; group?: string }>();
    if (hosts === undefined) return;
    const source = command.getOptionValueSource("hosts") ?? "default";
    const addresses = {
      peers: peersAt(hosts, group),
      metadata: metadataOn(hosts),
      namespace: namespaceOn(hosts),
      nameServer: nameServersOn(hosts),
    };
    for (const [name, value] of Object.entries(addresses)) {
      const own = command.getOptionValueSource(name);
      if (own === "default" || (own === "env" && source === "cli"))
        command.setOptionValueWithSource(name, value, source);
    }
  });
}
