import type { WireNetwork } from "../../../core/io/wire.ts";
import { useSimdCrc } from "../../platform/ports/simd-crc.ts";
import type { Turns } from "../../platform/process/turn.ts";
import { WireTcp } from "../../platform/wire/wire-tcp.ts";
import { type ClusterAccess, tlsTo } from "../common/cluster-access.ts";
import { warnOnce } from "../common/command-access.ts";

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
