import type { Micros } from "../../core/base/units.ts";
import { millisecond } from "../../core/base/units.ts";
import type { Dlsn } from "../../core/stream/dlsn.ts";
import type { StreamFault } from "../../core/stream/fault.ts";
import { ProxyClient } from "../../core/stream/proxy-client.ts";
import { ProxyMembers, proxiesNode } from "../../core/stream/proxy-members.ts";
import type { ClusterPorts, LedgerCluster } from "../ledger/ledger-cluster.ts";
import { namespace } from "./proxies.ts";
import { SimProxies } from "./proxy-wire.ts";
import type { StreamTruth } from "./stream-truth.ts";

const thinks: Micros = 600 * millisecond;
const burstMax = 6;
/**
 * The faults that machine failures can cause. After the first two the record may be stored; after the others
 * it is not.
 */
const unsure: readonly string[] = ["outcome-unknown", "stream-taken"];
const refused: readonly string[] = ["unavailable", "pending-full"];

/** One process that writes numbered records through the available proxies. */
export class StreamWriterClient {
  private readonly name: string;
  private readonly ports: ClusterPorts;
  private readonly streams: readonly StreamTruth[];
  private readonly client: ProxyClient;
  private readonly isOver: () => boolean;
  private written = 0;
  private bursts = 0;

  constructor(
    cluster: LedgerCluster,
    ports: ClusterPorts,
    { name, streams, isOver }: { name: string; streams: readonly StreamTruth[]; isOver: () => boolean },
  ) {
    this.name = name;
    this.ports = ports;
    this.streams = streams;
    this.isOver = isOver;
    this.client = new ProxyClient(ports.clock, new SimProxies(ports.wire));
    const metadata = cluster.metadata(ports);
    new ProxyMembers({ clock: ports.clock, metadata }, `${namespace}/${proxiesNode}`, (addresses) =>
      this.client.know(addresses),
    );
  }

  /** Writes bursts of records to random streams. */
  load(): void {
    if (this.isOver()) return;
    const { clock, random } = this.ports;
    const drawn = random.draw("burst", this.bursts++);
    const stream = this.streams[drawn % this.streams.length];
    for (let n = 0; stream !== undefined && n <= (drawn >>> 4) % burstMax; n++)
      this.write(stream, () => undefined);
    clock.at(clock.monotonic() + ((drawn >>> 8) % thinks), () => this.load());
  }

  /** @param done receives the record's DLSN, or undefined if the write failed or its outcome is unknown. */
  write(truth: StreamTruth, done: (dlsn: Dlsn | undefined) => void): void {
    const text = `${this.name}#${this.written++}`;
    const behind = truth.high;
    this.client.write(truth.stream, new TextEncoder().encode(text), undefined, (error, dlsn) => {
      const { code = "" } = (error ?? {}) as Partial<StreamFault>;
      if (error === undefined) truth.ack(text, dlsn, behind);
      else if (refused.includes(code)) truth.refuse(text);
      else if (!unsure.includes(code)) throw error;
      done(error === undefined ? dlsn : undefined);
    });
  }
}
