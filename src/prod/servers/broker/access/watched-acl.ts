import type { Logger } from "pino";
import { type Acl, BrokerAcl } from "../../../../core/broker/access/acl.ts";
import { hmac } from "../../../clients/queues/hmac.ts";
import { sourceOf } from "../../../platform/process/watched-files.ts";
import type { Monitor } from "../../../runtime/lifecycle/monitor.ts";
import { LogRateLimiter } from "../../../runtime/logging/logging.ts";
import type { MetricRegistry } from "../../../runtime/metrics/metric-registry.ts";
import type { AclSettings } from "./acl-settings.ts";

/** Clients retry, so the denials of one address are logged at most this often. */
const sameDenialMs = 10_000;

/** Access control that follows its file, and logs denials. */
export class WatchedAcl {
  readonly control: BrokerAcl;
  private readonly initial: Acl;

  constructor({ initial, areAdminsUnrestricted }: AclSettings, logger: Logger) {
    this.initial = initial();
    this.control = new BrokerAcl(this.initial, hmac, areAdminsUnrestricted);
    const rateLimiter = new LogRateLimiter();
    this.control.onRefused = (host, why) => {
      const skipped = rateLimiter.admit(host, sameDenialMs);
      if (skipped !== undefined) logger.warn({ host, ...(skipped > 0 && { skipped }) }, why);
    };
  }

  start(monitor: Monitor): void {
    monitor.follow("account-reload", this.initial, (acl) => this.control.replace(acl));
  }

  defineMetrics(registry: MetricRegistry): void {
    registry.value("quorumlog_acl_file_valid", () => Number(sourceOf(this.initial)?.fault === undefined));
    registry.collect("quorumlog_acl_refusals_total", (add) => {
      for (const [reason, count] of Object.entries(this.control.refused)) add(count, { reason });
    });
  }
}
