import type { GroupId } from "../../../core/base/brand.ts";
import { kibibyte, millisecond } from "../../../core/base/units.ts";
import type { Application } from "../../../core/commitlog/application.ts";
import { defaultLimits, type GroupConfig, type NodeLimits } from "../../../core/node/config.ts";
import { Node } from "../../../core/node/node.ts";
import type { NodePorts } from "../../../core/node/ports.ts";
import type { Retention } from "../../../core/node/snapshot/retention.ts";
import type { NodeSpec } from "../../engine/scenario.ts";
import { LogTerms } from "./checker/raft/log-terms.ts";

/**
 * Production's limits, scaled down so that what fills up in an hour there fills up in a minute here: segments
 * roll, entries are evicted from memory and reloaded, messages and batches are split, and old sessions are
 * evicted.
 */
export const simulatedLimits: NodeLimits = {
  ...defaultLimits,
  segmentBytes: 64 * kibibyte,
  reserveBytes: 16 * kibibyte,
  batchBytesMax: 32 * kibibyte,
  readBytesMax: 32 * kibibyte,
  indexIntervalBytes: 4 * kibibyte,
  aheadBytes: 16 * kibibyte,
  windowBytesMax: 64 * kibibyte,
  windowEntriesMax: 256,
  messageBytesMax: 32 * kibibyte,
  messageEntriesMax: 64,
  loadBytesMax: 32 * kibibyte,
  inFlightMessagesMax: 16,
  checkpointBytes: 0,
  idleMarkDelay: 60 * millisecond,
  // Shorter than the repair of a few dozen pieces, so that one peer is asked while another's copies are still
  // in flight.
  repairInterval: 20 * millisecond,
  // Less than a follower needs to catch up, but more than one full message.
  inFlightBytesMax: 40 * kibibyte,
  // The workload's largest append, 96 KiB plus small entries, must fit, but two of them must not.
  uncommittedBytesMax: 160 * kibibyte,
  uncommittedEntriesMax: 72,
  unsyncedBytesMax: 320 * kibibyte,
  pendingAppendsMax: 8,
  pendingAppendBytesMax: 176 * kibibyte,
  pendingReadsMax: 8,
  tailsMax: 4,
  connectionRequestsMax: 14,
  connectionAnswerBytesMax: 128 * kibibyte,
  sessionsMax: 8,
  sessionInFlightMax: 64,
};

/** Limits that the members of a group need not agree on. */
const localLimits = [
  "windowBytesMax",
  "windowEntriesMax",
  "messageEntriesMax",
  "loadBytesMax",
  "inFlightMessagesMax",
  "checkpointBytes",
] as const;

/** Less than a few batches, so that larger corrupt ranges are repaired in pieces. */
const simulatedRepairBytesMax = 1 * kibibyte;

/** Retention that takes days in production takes under a second here. */
export function simulatedRetention(bytesMax: number): Retention {
  return { bytesMax, snapshotBytes: Math.ceil(bytesMax / 4), interval: 100 * millisecond };
}

function programConfig(application: Application): Pick<GroupConfig, "application" | "comparesPrograms"> {
  return { application, comparesPrograms: application.programName !== undefined };
}

/**
 * Core's node on simulated ports, with small limits.
 * @param createProgram creates the state machine for each of its groups. Default: none.
 */
export function coreNode(
  spec: NodeSpec,
  ports: NodePorts,
  createProgram?: (group: GroupId) => Application,
  limits: NodeLimits = simulatedLimits,
): Node {
  const configured = {
    ...limits,
    sessionsMax: limits.sessionsMax + spec.sessionsAside,
    checkpointBytes: spec.checkpointBytes,
    electionTimeoutMin: limits.electionTimeoutMin + (spec.timeoutOffset ?? 0),
    electionTimeoutMax: limits.electionTimeoutMax + (spec.timeoutOffset ?? 0),
  };
  const { keepBytes } = spec.varyLimits?.(spec, ["keepBytes"]) ?? spec;
  const trace = spec.report && new LogTerms(ports.trace, spec.report, (group) => node.groups.get(group));
  const node: Node = new Node(
    {
      self: spec.node,
      processId: 0,
      listen: spec.address,
      groups: spec.groups.map((group) => ({
        group,
        peers: spec.peers,
        observers: spec.observers ?? [],
        allowsEvenSizes: spec.allowsEvenSizes === true,
        directory: group,
        forceBootstrap: false,
        ...spec.writers,
        ...(spec.joins && { join: true }),
        ...(createProgram !== undefined && programConfig(createProgram(group))),
        ...(keepBytes > 0 && { keeping: simulatedRetention(keepBytes) }),
        ...(spec.retention !== undefined && { keeping: spec.retention }),
      })),
      readOnly: spec.readOnly,
      compatibleWith: spec.compatibleWith,
      limits: spec.varyLimits?.(configured, localLimits) ?? configured,
      repairBytesMax: simulatedRepairBytesMax,
    },
    { ...ports, trace: trace ?? ports.trace },
  );
  return node;
}
