import { required } from "../../../../core/base/assert.ts";
import { groupId } from "../../../../core/base/brand.ts";
import { second } from "../../../../core/base/units.ts";
import { defaultCapacity } from "../../../../core/broker/capacity.ts";
import { defaultLimits } from "../../../../core/node/config.ts";
import { defaultProxyClientLimits } from "../../../../core/stream/proxy-client.ts";
import { defaultStreamConfig } from "../../../../core/stream/stream-ports.ts";
import type { CreateService, Role } from "../../../engine/service.ts";
import { BrokerGroups } from "../../broker/brokers.ts";
import { coreNode } from "../../log/core-node.ts";
import { drawSettings } from "../../stream/stream-settings.ts";
import { Streams } from "../../stream/streams.ts";
import { useBrokers, useLog, useMetadataLedgersAndStreams } from "./clients.ts";
import { LatencyMeter } from "./meter.ts";

const group = groupId("log");

/**
 * Gives a role's nodes production's delay of the sync marker. The simulator's is shorter than an operation with
 * two writes, whose second could then wait for the marker of its first in every execution.
 */
function withDefaultMarkDelay(role: Role): Role {
  const { idleMarkDelay } = defaultLimits;
  return {
    ...role,
    createNode: (spec, ports) =>
      role.createNode({ ...spec, varyLimits: (limits) => ({ ...limits, idleMarkDelay }) }, ports),
  };
}

/** The servers of all five services, without their own accidents, under clients that measure each call. */
export const measuredServices: CreateService = (world) => {
  const meter = new LatencyMeter(world);
  const drawn = drawSettings(world);
  const streams = new Streams(world, false, {
    ...drawn,
    config: { ...drawn.config, ...defaultStreamConfig },
    client: defaultProxyClientLimits,
    proxy: { ...drawn.proxy, idleTimeout: undefined },
  });
  streams.run.cluster.heal();
  const brokers = new BrokerGroups(world, {
    speed: 1,
    capacity: defaultCapacity,
    createsGroups: true,
    legacy: undefined,
    hasAcl: false,
    keepsBacklogsFrom: 0,
  });
  const log: Role = { createNode: (spec, ports) => coreNode(spec, ports), groups: [group] };
  const metadata = withDefaultMarkDelay(required(streams.roles["metadata"], "streams have metadata servers"));
  return {
    roles: { ...streams.roles, ...brokers.roles, log, metadata },
    restWithin: 60 * second,
    get acked() {
      return meter.acked;
    },
    start: () => {
      meter.start(useLog(meter, world, { group, peers: world.machines["log"] ?? [] }));
      meter.start(useMetadataLedgersAndStreams(meter, streams.run));
      meter.start(useBrokers(meter, brokers.clients));
    },
    finish: () => undefined,
    waitingFor: () => meter.waitingFor(),
    checkEnd: () => meter.checkQuartiles(),
  };
};
