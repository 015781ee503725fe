import type { Logger } from "pino";
import type { WireNetwork } from "../../core/io/wire.ts";
import type { Turns } from "../base/turn.ts";
import { LogRateLimiter } from "../service/logging.ts";
import type { ClusterAccess } from "../tls/cluster-access.ts";
import { tlsTo } from "../tls/cluster-access.ts";
import { warnOnce } from "../tls/command-access.ts";
import { WireTcp } from "../wire/wire-tcp.ts";

const sameWarningMs = 10_000;

/** The network through which a client reaches bookies. @param distrusted receives why a bookie failed verification. */
export function bookieNetwork(
  turns: Turns,
  access: ClusterAccess,
  distrusted: (why: string) => void = warnOnce,
): WireNetwork {
  const material = tlsTo("bookies", access);
  return new WireTcp({ turns, tls: material && { material, clientAuth: true }, distrusted });
}

/** Logs why connections fail authentication. Each is retried, so one line stands for many. */
export function logAuthenticationFailures(logger: Pick<Logger, "warn">): (why: string) => void {
  const rateLimiter = new LogRateLimiter();
  return (why) => {
    const skipped = rateLimiter.admit("authentication", sameWarningMs);
    if (skipped !== undefined)
      logger.warn(skipped === 0 ? why : `${why} (${skipped} more failures since the last report)`);
  };
}
