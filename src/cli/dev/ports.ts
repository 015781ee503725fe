import type { BrokerPorts, LogPorts, StreamPorts } from "../../prod/servers/one-machine/stacks.ts";

export const stackNames = ["log", "streams", "brokers"] as const;
/** A set of services that `quorumlog dev` starts together. */
export type StackName = (typeof stackNames)[number];

export interface DevPorts {
  readonly log: LogPorts;
  readonly streams: StreamPorts;
  readonly brokers: Required<BrokerPorts>;
}

/** How many consecutive ports `--base-port` takes. */
export const portCount = 20;
const three = [0, 1, 2];

/**
 * By default, clients' ports are those of `quorumlog start` and of Apache's guides. The brokers' Raft ports
 * differ from the guide's, which are the log's too.
 */
export function devPorts(base: number | undefined): DevPorts {
  if (base === undefined)
    return {
      log: three.map((n) => [40_911 + n, 41_911 + n]),
      streams: { metadata: [[2_181]], bookies: three.map((n) => 3_181 + n), proxies: [[4_181, 5_181]] },
      brokers: {
        nameServer: 9_876,
        members: three.map((n) => [30_911 + 10 * n, 30_912 + 10 * n]),
        proxy: 8_081,
      },
    };
  return {
    log: three.map((n) => [base + n, base + 3 + n]),
    streams: {
      metadata: [[base + 6]],
      bookies: three.map((n) => base + 7 + n),
      proxies: [[base + 10, base + 11]],
    },
    brokers: {
      nameServer: base + 12,
      members: three.map((n) => [base + 13 + n, base + 16 + n]),
      proxy: base + 19,
    },
  };
}

export function portsOf(ports: DevPorts, stack: StackName): readonly number[] {
  return Object.values(ports[stack]).flat(2);
}
