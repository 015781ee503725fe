import { type NodeId, nodeId } from "../../../core/base/brand.ts";
import { LogError } from "../../../core/base/errors.ts";
import type { ClientPeer } from "../../../core/client/client-config.ts";
import type { Address } from "../../../core/io/network.ts";
import type { PeerAddress } from "../../../core/node/config.ts";
import { contextOf, type TlsContext } from "../../platform/tls/tls-context.ts";
import { readTls, type TlsSettings } from "../../platform/tls/tls-files.ts";
import type { TlsDial } from "../../platform/wire/tls-dial.ts";
import type { TlsOptions } from "./client-options.ts";

/**
 * @param peers the nodes known at the time of each connection attempt.
 * @param verifiedNodes receives the node id from the certificate, for addresses that were given without an
 * id.
 * @throws LogError bad-configuration.
 */
export function dialOf(
  tls: TlsOptions | undefined,
  peers: () => readonly ClientPeer[],
  verifiedNodes: Map<Address, NodeId>,
): TlsDial | undefined {
  const context = contextFor(tls);
  if (context === undefined) return undefined;
  return {
    context,
    nodeAt: (address) => peers().find((peer) => peer.address === address)?.node || undefined,
    found: (address, node) => verifiedNodes.set(address, nodeId(node)),
  };
}

/** @throws LogError bad-configuration. */
export function contextFor(tls: TlsOptions | undefined): TlsContext | undefined {
  if (tls === undefined) return undefined;
  return contextOf(readTls(settingsOf(tls, (name) => ({ key: `tls.${name}`, origin: "options" }))));
}

/**
 * Converts a client's TLS options to settings.
 * @param named the user-facing name and the origin of each option.
 * @throws LogError bad-configuration if only one of certificate and key is given.
 */
export function settingsOf(
  { ca, cert, key }: TlsOptions,
  named: (name: keyof TlsOptions) => { readonly key: string; readonly origin: string },
): TlsSettings {
  const setting = (name: keyof TlsOptions, value: string | Uint8Array) => ({ ...named(name), value });
  if ((cert === undefined) !== (key === undefined)) {
    const [given, missing] = cert === undefined ? (["key", "cert"] as const) : (["cert", "key"] as const);
    const text = `${named(missing).key} is not set, but ${named(given).key} is (${named(given).origin}): a certificate and its key must be set together`;
    throw new LogError("bad-configuration", text);
  }
  const own =
    cert === undefined || key === undefined
      ? undefined
      : { cert: setting("cert", cert), key: setting("key", key) };
  return { ca: setting("ca", ca), own };
}

/** Looks up the node at an address, among those known when it is dialled. */
export function nodesAt(peers: () => readonly PeerAddress[]): TlsDial["nodeAt"] {
  return (address) => peers().find((peer) => peer.address === address)?.node;
}
