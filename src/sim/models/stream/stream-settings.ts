import { kibibyte, type Micros, millisecond, second } from "../../../core/base/units.ts";
import { defaultProxyClientLimits, type ProxyClientLimits } from "../../../core/stream/proxy-client.ts";
import { defaultStreamConfig, type StreamConfig } from "../../../core/stream/stream-ports.ts";
import type { WriteProxyLimits } from "../../../core/stream/write-proxy.ts";
import type { ServiceWorld } from "../../engine/service.ts";

export const namespace = "/messaging/streams";

/** How the workload uses a stream. */
export interface StreamPlan {
  readonly name: string;
  /** How often clients write to it through proxies, relative to the other streams. */
  readonly weight: number;
  /** Clients choose its transaction ids. */
  readonly hasOwnTxids?: boolean;
  /** Writers without a lock take it over. */
  readonly hasDirectWriters?: boolean;
  /** It is ended, deleted and created again. */
  readonly isTransient?: boolean;
}

export const plans: readonly StreamPlan[] = [
  { name: "orders", weight: 4, hasOwnTxids: true },
  { name: "clicks", weight: 3, hasDirectWriters: true },
  { name: "audit/2026/q1", weight: 0, hasOwnTxids: true, hasDirectWriters: true },
  { name: "jobs", weight: 1, hasDirectWriters: true, isTransient: true },
  { name: "jobs/eu", weight: 1, hasOwnTxids: true, hasDirectWriters: true, isTransient: true },
];

export interface StreamSettings {
  readonly config: StreamConfig & { readonly entryBytesTarget: number };
  readonly client: ProxyClientLimits;
  readonly proxy: WriteProxyLimits;
  /** The lowest transaction id that clients choose. */
  readonly firstTxid: bigint;
  readonly sweepInterval: Micros;
}

/** The production limits, scaled down by the seed so that a run reaches them. */
export function drawSettings(world: ServiceWorld): StreamSettings {
  const pick = picker(world);
  const responseTimeout = pick("responseTimeout", [2, 5]) * second;
  const span = world.hasLargeState ? undefined : pick("retention", [undefined, 2 * second, 6 * second]);
  return {
    config: {
      ...defaultStreamConfig,
      writeQuorumSize: pick("writeQuorum", [3, 3, 3, 2]),
      segmentBytesMax: pick("segmentBytes", [700, 1_500, 4_000]),
      segmentSpan: pick("segmentSpan", [2, 10]) * second,
      entryBytesTarget: pick("entryBytes", [80, 200, 64 * kibibyte]),
      pendingBytesMax: pick("pendingBytes", [600, 4 * kibibyte, 4 * kibibyte]),
      writerRunsMax: pick("writerRuns", [2, 6, 8_192]),
      retention: {
        span,
        // Without a limit, these are the shipped settings. `drawExpiringSettings` has limits that apply to idle streams.
        expiresIdle: span === undefined,
        truncatedOnly: pick("truncatedOnly", [false, false, true]),
      },
    },
    client: {
      ...defaultProxyClientLimits,
      pendingBytesMax: pick("clientBytes", [2_000, 16 * kibibyte]),
      acceptTimeout: pick("acceptTimeout", [3, 8]) * second,
      responseTimeout,
      backlogTimeout: responseTimeout + second,
      connectTimeout: second,
    },
    proxy: {
      idleTimeout: pick("idleTimeout", [undefined, 400 * millisecond, 2 * second]),
      concurrentStreamsMax: pick("concurrentStreams", [1, 2, 128]),
    },
    firstTxid: pick("firstTxid", [0n, 2n ** 31n - 50n, 2n ** 32n - 50n, 2n ** 62n]),
    sweepInterval: pick("sweepInterval", [3, 600]) * second,
  };
}

/** The same, with a size limit in some runs, and with frequent sweeps. In most runs, idle streams expire. */
export function drawExpiringSettings(world: ServiceWorld): StreamSettings {
  const drawn = drawSettings(world);
  const pick = picker(world);
  const retention = {
    span: pick("expiringSpan", [2, 6]) * second,
    truncatedOnly: false,
    bytesMax: pick("retentionBytes", [undefined, 1, 3_000]),
    expiresIdle: pick("expiresIdle", [true, true, false]),
  };
  return {
    ...drawn,
    config: { ...drawn.config, segmentSpan: 2 * second, retention },
    proxy: { ...drawn.proxy, idleTimeout: drawn.proxy.idleTimeout ?? second },
    sweepInterval: second,
  };
}

function picker({ draw }: ServiceWorld): <T>(name: string, values: readonly T[]) => T {
  return <T>(name: string, values: readonly T[]) => values[draw(`stream.${name}`, 0) % values.length] as T;
}
