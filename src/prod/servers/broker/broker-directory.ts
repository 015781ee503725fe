import type { Fields } from "../../../core/broker/protocol/remoting.ts";
import { nodeField } from "../../../core/broker/registration.ts";
import { type KnownBroker, listedMax } from "../../runtime/status/report.ts";

const nodeCharsMax = 255;

/** The last client address of each broker, so that `quorumlog status` can name it while the broker is down. */
export class BrokerDirectory {
  /** By group and node, the least recently registered first. */
  private readonly brokers = new Map<string, KnownBroker>();

  get all(): readonly KnownBroker[] {
    return [...this.brokers.values()];
  }

  /** @param fields those of an accepted registration. */
  note(fields: Fields): void {
    const { brokerName: group = "", brokerAddr: address = "", [nodeField]: node } = fields;
    if (node === undefined || node.length > nodeCharsMax) return;
    const key = `${group} ${node}`;
    this.brokers.delete(key);
    this.brokers.set(key, { group, node, address });
    const [oldest = ""] = this.brokers.keys();
    if (this.brokers.size > listedMax) this.brokers.delete(oldest);
  }
}
