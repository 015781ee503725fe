import { InvalidArgumentError, Option } from "commander";
import { parseNamespaceUri } from "../../core/stream/namespace-uri.ts";
import {
  defaultLedgersRoot,
  defaultMetadata,
  defaultNamespace,
} from "../../prod/platform/process/defaults.ts";
import { matching } from "../command/commander.ts";

function isAddress(text: string): boolean {
  const port = Number(/^(?:\[[\da-f:.]+\]|[^\s,;:/[\]]+):(\d{1,5})$/i.exec(text)?.[1]);
  return port >= 1 && port <= 65_535;
}

/** A parser for a list of servers. It accepts commas and semicolons, and joins them with `separator`. */
export function serverList(separator: "," | ";"): (text: string) => string {
  return (text) => {
    const servers = text.split(/[,;]/).flatMap((one) => one.trim() || []);
    if (servers.length > 0 && servers.every(isAddress)) return servers.join(separator);
    throw new InvalidArgumentError(`Allowed: HOST:PORT${separator}HOST:PORT${separator}...`);
  };
}

export function namespaceUri(text: string): string {
  try {
    serverList(",")(parseNamespaceUri(text).servers);
    return text;
  } catch {
    throw new InvalidArgumentError("Allowed: distributedlog://HOST:PORT/PATH.");
  }
}

export const namespaceOption = (): Option =>
  new Option("--namespace <uri>", "the namespace of the streams")
    .default(defaultNamespace)
    .env("QUORUMLOG_NAMESPACE")
    .argParser(namespaceUri);

export const metadataOption = (): Option =>
  new Option("--metadata <list>", "the metadata servers")
    .default(defaultMetadata)
    .env("QUORUMLOG_METADATA")
    .argParser(serverList(","));

export const rootOption = (): Option =>
  new Option("--root <path>", "the root znode of the ledgers (zkLedgersRootPath of the bookies)")
    .default(defaultLedgersRoot)
    .env("QUORUMLOG_LEDGERS_ROOT")
    .argParser(matching(/^(\/(?!\.\.?(\/|$))[^/\s]+)+$/, "the path of a znode, such as /ledgers"));
