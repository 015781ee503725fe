import { type Micros, second } from "../../../../core/base/units.ts";
import { requests } from "../../../../core/broker/protocol/codes.ts";
import { groupName } from "../describe.ts";
import type { Frame } from "../model/frames.ts";
import type { MonitorContext } from "./context.ts";

/** The model of which requests of one connection are meant for another group. */
export class AddresseeModel {
  private hasNamedGroup = false;
  private firstRefusalAt: Micros | undefined;
  private mustBeClosed = false;

  isMisdirected(context: MonitorContext, groupId: string | undefined, { code, fields }: Frame): boolean {
    if (this.mustBeClosed)
      context.fail(
        "broker-response",
        [],
        "a connection that carries only another group's requests stays open",
      );
    const { n, bname = n, quorumlogGroupId, b: topic = "" } = fields;
    if (bname === undefined) return false;
    if (bname === groupName && [undefined, "", groupId].includes(quorumlogGroupId)) {
      this.hasNamedGroup = true;
      return false;
    }
    const isStockSend = code === requests.sendMessageV2 && quorumlogGroupId === undefined;
    if (this.hasNamedGroup) return !(isStockSend && context.state().topics.has(topic));
    this.firstRefusalAt ??= context.monotonic();
    this.mustBeClosed = context.monotonic() >= this.firstRefusalAt + 5 * second;
    return true;
  }
}
