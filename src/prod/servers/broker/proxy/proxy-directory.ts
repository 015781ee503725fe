import type { Fields } from "../../../../core/broker/protocol/remoting.ts";
import { isAddress } from "../../../../core/broker/protocol/request-rules.ts";
import type { WireConnection } from "../../../../core/io/wire.ts";
import { joinAddress, splitAddress } from "../../../platform/process/address.ts";
import { listedMax, proxyFields } from "../../../runtime/status/report.ts";

/** A proxy that was killed stays listed for this long, so that `quorumlog status` reports it as down. */
const silenceMsMax = 600_000;
const instanceCharsMax = 64;

/** The gRPC proxies that poll a name server. Only `quorumlog status` uses the list. */
export class ProxyDirectory {
  private readonly announcements = new Map<string, { readonly at: number; readonly instance: string }>();

  get addresses(): readonly string[] {
    const since = performance.now() - silenceMsMax;
    for (const [address, { at }] of this.announcements) if (at < since) this.announcements.delete(address);
    return [...this.announcements.keys()];
  }

  /** Empty for a proxy of an earlier version. */
  instanceAt(address: string): string {
    return this.announcements.get(address)?.instance ?? "";
  }

  /** Notes the announcement in a request, if it has one. As with brokers, it needs a node's certificate. */
  note(fields: Fields, connection: WireConnection): void {
    const given = fields[proxyFields.announce] ?? fields[proxyFields.withdraw];
    if (given === undefined || !/^\[?[\w.:%-]+\]?:\d+$/.test(given) || !isAddress(given)) return;
    if (connection.refusal("node") !== undefined) return;
    const { host, port } = splitAddress(given);
    const address = joinAddress(host === "0.0.0.0" || host === "::" ? connection.remote.host : host, port);
    const instance = (fields[proxyFields.instance] ?? "").slice(0, instanceCharsMax);
    if (fields[proxyFields.announce] === undefined) this.announcements.delete(address);
    else if (this.announcements.has(address) || this.addresses.length < listedMax)
      this.announcements.set(address, { at: performance.now(), instance });
  }
}
