import { LogError } from "../base/errors.ts";

/** `distributedlog://HOST:PORT[;HOST:PORT...]/PATH`: the metadata servers of a namespace, and its znode. */
export interface NamespaceUri {
  /** Comma-separated. */
  readonly servers: string;
  readonly path: string;
}

const defaultPort = 2_181;

/** @throws LogError bad-configuration */
export function parseNamespaceUri(text: string): NamespaceUri {
  const [, servers = "", path = ""] =
    /^distributedlog(?:-[a-z]+)?:\/\/([^/]+)((?:\/[^/\s]+)+)$/.exec(text) ?? [];
  const hosts = servers.split(/[;,]/).map((one) => (/:\d+$/.test(one) ? one : `${one}:${defaultPort}`));
  const ports = hosts.map((one) => Number(/^(?:\[[^\]]+\]|[^:]+):(\d{1,5})$/.exec(one)?.[1]));
  if (path === "" || !ports.every((port) => port <= 65_535))
    throw new LogError(
      "bad-configuration",
      `invalid namespace URI: ${text.slice(0, 200)} (allowed: distributedlog://host:port/path)`,
    );
  return { servers: hosts.join(","), path };
}
