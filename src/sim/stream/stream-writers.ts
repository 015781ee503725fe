import type { Micros } from "../../core/base/units.ts";
import { millisecond } from "../../core/base/units.ts";
import type { Dlsn } from "../../core/stream/dlsn.ts";
import type { StreamFault } from "../../core/stream/fault.ts";
import { ProxyClient } from "../../core/stream/proxy-client.ts";
import { ProxyMembers, proxiesNode } from "../../core/stream/proxy-members.ts";
import type { ClusterPorts, LedgerCluster } from "../ledger/ledger-cluster.ts";
import { namespace } from "./proxies.ts";
import { SimProxies } from "./proxy-wire.ts";
import type { StreamOracle } from "./stream-oracle.ts";

const thinkTimeMax: Micros = 600 * millisecond;
const burstMax = 6;
/**
 * The faults that machine failures can cause. After the first two the record may be stored; after the others
 * it is not.
 */
const unknownOutcomes: readonly string[] = ["outcome-unknown", "stream-taken"];
const refused: readonly string[] = ["unavailable", "pending-full"];

/** One process that writes numbered records through the available proxies. */
export class StreamWriterClient {
  private readonly name: string;
  private readonly ports: ClusterPorts;
  private readonly streams: readonly StreamOracle[];
  private readonly client: ProxyClient;
  private readonly isFinished: () => boolean;
  private written = 0;
  private bursts = 0;

  constructor(
    cluster: LedgerCluster,
    ports: ClusterPorts,
    {
      name,
      streams,
      isFinished,
    }: { name: string; streams: readonly StreamOracle[]; isFinished: () => boolean },
  ) {
    this.name = name;
    this.ports = ports;
    this.streams = streams;
    this.isFinished = isFinished;
    this.client = new ProxyClient(ports.clock, new SimProxies(ports.wire));
    const metadata = cluster.metadata(ports);
    new ProxyMembers({ clock: ports.clock, metadata }, `${namespace}/${proxiesNode}`, (addresses) =>
      this.client.setProxies(addresses),
    );
  }

  /** Writes bursts of records to random streams. */
  load(): void {
    if (this.isFinished()) return;
    const { clock, random } = this.ports;
    const drawn = random.draw("burst", this.bursts++);
    const stream = this.streams[drawn % this.streams.length];
    for (let n = 0; stream !== undefined && n <= (drawn >>> 4) % burstMax; n++)
      this.write(stream, () => undefined);
    clock.at(clock.monotonic() + ((drawn >>> 8) % thinkTimeMax), () => this.load());
  }

  /** @param done receives the record's DLSN, or undefined if the write failed or its outcome is unknown. */
  write(oracle: StreamOracle, done: (dlsn: Dlsn | undefined) => void): void {
    const text = `${this.name}#${this.written++}`;
    const ackedBefore = oracle.highestAcked;
    this.client.write(oracle.stream, new TextEncoder().encode(text), undefined, (error, dlsn) => {
      const { code = "" } = (error ?? {}) as Partial<StreamFault>;
      if (error === undefined) oracle.ack(text, dlsn, ackedBefore);
      else if (refused.includes(code)) oracle.refuse(text);
      else if (!unknownOutcomes.includes(code)) throw error;
      done(error === undefined ? dlsn : undefined);
    });
  }
}
