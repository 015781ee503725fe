import type { Seed } from "../../operate/inspect/collect/collector.ts";
import { addressesOf, type Host } from "../../prod/platform/process/hosts.ts";
import type { ServiceName } from "../../prod/servers/one-machine/services.ts";

const entrances = [
  ["log", "log", "grpc"],
  ["events", "events", "grpc"],
  ["jobs", "jobs", "grpc"],
  ["metadata", "metadata", "metadata"],
  ["brokers", "name-server", "name-server"],
] as const;

/** @param services undefined if it is not known which the hosts run. */
export function seedsOn(hosts: readonly Host[], services?: readonly ServiceName[]): Seed[] {
  return entrances
    .filter(([service]) => services?.includes(service) ?? true)
    .flatMap(([, port, protocol]) =>
      addressesOf(hosts, port).map((address) => ({ address, protocol, isOptional: services === undefined })),
    );
}
