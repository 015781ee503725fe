import type { Fields } from "../../core/broker/remoting.ts";
import { isAddress } from "../../core/broker/request-rules.ts";
import type { WireConnection } from "../../core/io/wire.ts";
import { joinAddress, splitAddress } from "../base/address.ts";
import { listedMax, proxyFields } from "../report/report.ts";

/** A proxy that was killed stays listed for this long, so that `quorumlog status` reports it as down. */
const silenceMsMax = 600_000;

/** The gRPC proxies that poll a name server. Only `quorumlog status` uses the list. */
export class ProxyDirectory {
  private readonly heardAt = new Map<string, number>();

  get addresses(): readonly string[] {
    const since = performance.now() - silenceMsMax;
    for (const [address, at] of this.heardAt) if (at < since) this.heardAt.delete(address);
    return [...this.heardAt.keys()];
  }

  /** Notes the announcement in a request, if it has one. As with brokers, it needs a node's certificate. */
  note(fields: Fields, connection: WireConnection): void {
    const given = fields[proxyFields.announce] ?? fields[proxyFields.withdraw];
    if (given === undefined || !/^\[?[\w.:%-]+\]?:\d+$/.test(given) || !isAddress(given)) return;
    if (connection.refusal("node") !== undefined) return;
    const { host, port } = splitAddress(given);
    const address = joinAddress(host === "0.0.0.0" || host === "::" ? connection.remote.host : host, port);
    if (fields[proxyFields.announce] === undefined) this.heardAt.delete(address);
    else if (this.heardAt.has(address) || this.addresses.length < listedMax)
      this.heardAt.set(address, performance.now());
  }
}
