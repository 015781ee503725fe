import type { NodeId } from "../../../core/base/brand.ts";
import { type Micros, millisecond, second } from "../../../core/base/units.ts";
import type { Clock } from "../../../core/io/clock.ts";
import { defaultMetadataLimits } from "../../../core/metadata/limits.ts";
import { decodeEntry } from "../../../core/metadata/log-entry.ts";
import type { MetadataLog } from "../../../core/metadata/server.ts";
import { Dice } from "../../engine/dice.ts";
import { inject } from "../../engine/hook.ts";
import type { CreateService } from "../../engine/service.ts";
import { ServiceFault } from "../../engine/service-fault.ts";
import { LeaseHolder } from "./clients/lease-holder.ts";
import { monitoredServers } from "./participants.ts";

/** A session expires up to a tick late, which hides as much of an error. */
const tick: Micros = 200 * millisecond;
const longTick: Micros = 700 * millisecond;

/** Metadata servers under clients that rely on their sessions, while the servers' reports about them are reordered. */
export const leaseHolders: CreateService = (world) => {
  let isFinished = false;
  const lateReports = new ServiceFault(world, "lateReport", () => isFinished);
  const hasUnequalTicks = new Dice((key) => world.draw("metadata/ticks", key)).oneIn(4);
  return monitoredServers(world, {
    limits: {
      ...defaultMetadataLimits,
      tick,
      commonTick: tick,
      sessionTimeoutMin: 1_500 * millisecond,
      sessionTimeoutMax: 3 * second,
      leaderlessMax: 4 * second,
    },
    tickOf: (serverId) => (hasUnequalTicks && serverId === 1 ? longTick : tick),
    clients: 16,
    // A failed report holds responses back, although the server looks healthy.
    hasResponseLimits: false,
    createClient: (shared, host) => new LeaseHolder(shared, host),
    injectFaults: (log, node, clock) => delayReports(lateReports, log, node, clock),
    finish: () => {
      isFinished = true;
    },
  });
};

/** As `MetadataLog` allows, a report fails and is committed nevertheless, after later entries. */
function delayReports(fault: ServiceFault, log: MetadataLog, node: NodeId, clock: Clock): void {
  /** By session: appends the delayed report of its silence, if it is still held. */
  const releases = new Map<bigint, () => void>();
  inject(log, "append", fault.kind, (append, body, failed) => {
    const entry = decodeEntry(body);
    // A report is most harmful just after a write has renewed the lease.
    if (entry?.kind === "request") clock.soon(() => releases.get(entry.session)?.());
    if (entry?.kind !== "alive") return append(body, failed);
    const late = fault.occurs(entry.silent.length > 0 ? 2 : 1);
    if (late === undefined) return append(body, failed);
    fault.struck(node, `entry ${entry.number}`);
    clock.soon(failed);
    let isHeld = true;
    const release = (): void => {
      if (isHeld) append(body, () => undefined);
      isHeld = false;
    };
    for (const { session } of entry.silent) releases.set(session, release);
    clock.at(clock.monotonic() + second + late.draw("delay", 3 * second), release);
  });
}
