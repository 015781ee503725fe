import type { ProxyLink, ProxyLinkEvents, ProxyNetwork } from "../../../core/stream/proxy-protocol.ts";

/** One client's connections to proxies, with faults that the workload times itself. */
export class FaultyLinks implements ProxyNetwork {
  /** Applies until the next `reset`. */
  fault: "loses-responses" | "delays-requests" | undefined;
  private readonly network: ProxyNetwork;
  private readonly open = new Set<ProxyLinkEvents>();
  private readonly delayed: (() => void)[] = [];

  constructor(network: ProxyNetwork) {
    this.network = network;
  }

  dial(address: string, events: ProxyLinkEvents, namespaceId?: string): ProxyLink {
    const { open } = this;
    let hasDelayed = false;
    open.add(events);
    const filtered: ProxyLinkEvents = {
      ...events,
      answered: (id, outcome) => {
        if (this.fault !== "loses-responses" && open.has(events)) events.answered(id, outcome);
      },
    };
    const link = this.network.dial(address, filtered, namespaceId);
    return {
      ping: (onResponse) => link.ping(onResponse),
      send: (write) => {
        const send = (): void => link.send(write);
        hasDelayed ||= this.fault === "delays-requests";
        if (hasDelayed) this.delayed.push(send);
        else send();
      },
      close: () => {
        open.delete(events);
        if (!hasDelayed) link.close();
      },
    };
  }

  /** Breaks all connections, as the client sees them. */
  reset(): void {
    this.fault = undefined;
    for (const events of [...this.open]) events.lost("reset");
  }

  /** The delayed requests reach their proxies. */
  deliver(): void {
    for (const send of this.delayed.splice(0)) send();
  }
}
