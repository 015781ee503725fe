import { type Acl, BrokerAcl } from "../../../core/broker/access/acl.ts";
import { sourceOf } from "../../base/watched-files.ts";
import type { MetricRegistry } from "../../metrics/metric-registry.ts";
import type { Monitor } from "../../service/monitor.ts";
import type { AclSettings } from "./acl-settings.ts";
import { hmac } from "./hmac.ts";

/** Access control that follows its file. */
export class WatchedAcl {
  readonly control: BrokerAcl;
  private readonly initial: Acl;

  constructor({ initial, areAdminsUnrestricted }: AclSettings) {
    this.initial = initial();
    this.control = new BrokerAcl(this.initial, hmac, areAdminsUnrestricted);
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
