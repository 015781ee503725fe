import { second } from "../../../../../core/base/units.ts";
import type { Address } from "../../../../../core/io/network.ts";
import { ProxyClient } from "../../../../../core/stream/proxy-client.ts";
import { ProxySession } from "../../../../../core/stream/proxy-session.ts";
import { recordBytesMax } from "../../../../../core/stream/record.ts";
import { defaultStreamConfig } from "../../../../../core/stream/stream-ports.ts";
import { StreamReader } from "../../../../../core/stream/stream-reader.ts";
import { StreamStore } from "../../../../../core/stream/stream-store.ts";
import { WriteProxy } from "../../../../../core/stream/write-proxy.ts";
import type { Role } from "../../../../engine/service.ts";
import type { ClusterPorts } from "../../../ledger/ledger-cluster.ts";
import { acceptWrites, proxyProtocol, SimProxies } from "../../../stream/proxy-wire.ts";
import { type CreateLoadedService, outcomeOf } from "../loaded-service.ts";
import { type Mark, marksIn } from "../marks.ts";
import { DefaultBookies } from "./bookies.ts";

const proxyAddress = (address: Address): Address => address.replace(/:\d+$/, ":4181");

/** Clients write through proxies, by default each to its own stream. */
export const loadedStreams: CreateLoadedService = (world, { isShared }) => {
  const bookies = new DefaultBookies(world);
  const streams = new Set<string>();
  const portsOf = (host: ClusterPorts) => {
    const { metadata, ledgers } = bookies.connect(host);
    const { clock, events } = host;
    return { clock, events, metadata, ledgers, store: new StreamStore(metadata, "/streams") };
  };
  const proxy: Role = {
    createNode: ({ address }, machine) => {
      const ports = portsOf(machine);
      const { metadata, clock } = ports;
      const self = proxyAddress(address);
      const proxy = new WriteProxy({ ports, metadata, config: defaultStreamConfig, self });
      return {
        start: (done) =>
          void machine.wire.listen(
            { address: self, protocol: proxyProtocol, connectionsMax: 1_000 },
            (connection) => acceptWrites(new ProxySession(proxy), undefined, connection),
            done,
          ),
        stop: (done) => proxy.close(() => clock.soon(() => metadata.close(() => done()))),
      };
    },
  };
  return {
    roles: { bookie: bookies.role, proxy },
    laggingAdds: bookies.laggingAdds,
    timeout: 5 * second,
    hasDeadlines: true,
    copiesSent: 3,
    bodyBytesMax: recordBytesMax,
    *connect(host) {
      const stream = isShared ? "shared" : host.name;
      yield* portsOf(host).store.create(stream);
      streams.add(stream);
      const client = new ProxyClient(host, new SimProxies(host.wire));
      client.setProxies((world.machines["proxy"] ?? []).map(({ address }) => proxyAddress(address)));
      return {
        hasSpaceFor: ({ length }) => client.hasCapacity(length),
        write: (body, timeout, done) => {
          const id = client.write(stream, body, undefined, (error) => done(outcomeOf(error)), timeout);
          return () => id !== undefined && client.withdraw(stream, id);
        },
      };
    },
    *readBack(host) {
      const ports = portsOf(host);
      const marks: Mark[] = [];
      for (const stream of streams) {
        const reader = new StreamReader(ports, stream, "start", { follow: false });
        for (let records = yield* reader.next(); records?.length; records = yield* reader.next())
          for (const { payload } of records) marks.push(...marksIn(payload));
        reader.close();
      }
      return marks;
    },
  };
};
