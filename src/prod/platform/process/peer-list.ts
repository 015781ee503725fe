import { nodeId } from "../../../core/base/brand.ts";
import { LogError } from "../../../core/base/errors.ts";
import type { ClientPeer } from "../../../core/client/client-config.ts";
import type { PeerAddress } from "../../../core/node/config.ts";
import { isHost } from "./address.ts";

const peerPattern = /^([A-Za-z0-9][A-Za-z0-9._]{0,31})-(\[[^\]]+\]|[^\s:;[\]]+):(\d{1,5})$/;

export const peerListAllowed = 'id-host:port for each voter, separated by ";", ports from 1 to 65535';

/**
 * Parses DLedger's peer list: `n0-127.0.0.1:40911;n1-127.0.0.1:40912`. A trailing `;` is accepted.
 * @returns undefined if the text is not a valid list.
 */
export function parsePeers(text: string): PeerAddress[] | undefined {
  const peers: PeerAddress[] = [];
  for (const part of text.trim().replace(/;$/, "").split(";")) {
    const match = peerPattern.exec(part.trim());
    const [, id, host, port] = match ?? [];
    if (id === undefined || host === undefined || Number(port) < 1 || Number(port) > 65_535) return undefined;
    peers.push({ node: nodeId(id), address: `${host}:${Number(port)}` });
  }
  return peers;
}

export const nodeListAllowed =
  'one or more of host:port or id-host:port, separated by "," or ";", ports from 1 to 65535';

/**
 * Parses the nodes that a client contacts: a peer list, or plain addresses. `a-b:1` means node `a` on host
 * `b` or, if that host does not exist, any node on host `a-b`.
 * @returns undefined if the text is not a valid list.
 */
export function parseNodes(text: string): ClientPeer[] | undefined {
  const parts = text.split(/[;,\s]+/).filter((part) => part !== "");
  const nodes = parts.map(nodeOf);
  const known = nodes.filter((node) => node !== undefined);
  if (parts.length === 0 || known.length < parts.length) return undefined;
  const ids = known.map(({ node }) => node).filter((id) => id !== "");
  // Ids are unique within a group, so `log-0.example.org:1,log-1.example.org:1` must be host names.
  return new Set(ids).size === ids.length ? known : known.map(({ otherwise, ...peer }) => otherwise ?? peer);
}

function nodeOf(text: string): ClientPeer | undefined {
  const match = /^(\[[^\]]+\]|[^\s:;,[\]]+):(\d{1,5})$/.exec(text);
  const [, host = "", port] = match ?? [];
  const isAddress = Number(port) >= 1 && Number(port) <= 65_535 && isHost(host.replace(/^\[(.*)\]$/, "$1"));
  const hostOnly = isAddress ? ({ node: "", address: `${host}:${Number(port)}` } as const) : undefined;
  const [peer] = parsePeers(text) ?? [];
  return peer === undefined || hostOnly === undefined ? (peer ?? hostOnly) : { ...peer, otherwise: hostOnly };
}

/** @throws LogError bad-configuration. */
export function checkedNodes(text: string): ClientPeer[] {
  const nodes = parseNodes(text);
  if (nodes !== undefined) return nodes;
  throw new LogError("bad-configuration", `peers is ${JSON.stringify(text)}; allowed: ${nodeListAllowed}`);
}

/** @throws LogError bad-configuration. */
export function checkedPeers(text: string): PeerAddress[] {
  const peers = parsePeers(text);
  if (peers !== undefined) return peers;
  throw new LogError("bad-configuration", `peers is ${JSON.stringify(text)}; allowed: ${peerListAllowed}`);
}
