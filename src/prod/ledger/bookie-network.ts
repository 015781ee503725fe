import type { WireNetwork } from "../../core/io/wire.ts";
import type { Turns } from "../base/turn.ts";
import { type ClusterAccess, tlsTo } from "../client/cluster-access.ts";
import { warnOnce } from "../client/command-access.ts";
import { useSimdCrc } from "../ports/simd-crc.ts";
import { WireTcp } from "../wire/wire-tcp.ts";

/** The network through which a client reaches bookies. @param distrusted receives why a bookie failed verification. */
export function bookieNetwork(
  turns: Turns,
  access: ClusterAccess,
  distrusted: (why: string) => void = warnOnce,
): WireNetwork {
  // A client checksums every entry that it writes or reads.
  useSimdCrc();
  const material = tlsTo("bookies", access);
  return new WireTcp({ turns, tls: material && { material, clientAuth: true }, distrusted });
}
