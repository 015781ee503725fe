import { type Micros, millisecond, second } from "../../../../core/base/units.ts";
import type { TraceEvent, TraceKind } from "../../../../core/io/trace.ts";
import type { Checker } from "../../../engine/checker.ts";
import type { ServiceWorld } from "../../../engine/service.ts";
import { sessionName, znodeName } from "../model/requests.ts";
import { isExpired, type ModelZnode } from "../model/znodes.ts";
import type { ServerMonitor } from "./server-monitor.ts";

/** The time allowed for an entry to be committed and applied. */
const commitWithin: Micros = 1_500 * millisecond;
/** What drift, thinning and the interval between two marks take from an observed age. */
const observedShareMin = 0.9;
const observationDelayMax: Micros = 2 * second;

/**
 * Checks time limits during faults. A limit runs only while a server, its leader and enough others for a
 * majority are fault-free.
 */
export class ProgressChecker implements Checker {
  readonly name = "metadata-progress";
  readonly kinds: readonly TraceKind[] = ["fault"];
  private readonly world: ServiceWorld;
  /** The latest process of each server. */
  private readonly servers: ReadonlyMap<string, ServerMonitor>;
  /** When each version of a znode was first seen to be due for deletion. */
  private dueSince = new Map<ModelZnode, Micros>();
  /** Until when each disk is full. */
  private readonly diskTroubleUntil = new Map<string, Micros>();

  constructor(world: ServiceWorld, servers: ReadonlyMap<string, ServerMonitor>) {
    this.world = world;
    this.servers = servers;
  }

  onEvent(event: TraceEvent, at: Micros): void {
    if (event.kind !== "fault") return;
    if (event.fault === "full-disk") this.diskTroubleUntil.set(event.node, Number.POSITIVE_INFINITY);
    else if (event.fault === "free-disk") this.diskTroubleUntil.set(event.node, at + 2 * second);
  }

  check({ hasResponseLimits }: { readonly hasResponseLimits: boolean }): void {
    const now = this.world.now();
    for (const server of this.servers.values()) {
      const healthyFor = now - this.healthySince(server);
      if (healthyFor <= 0) continue;
      if (hasResponseLimits) this.checkResponses(server, healthyFor);
      if (server.leader === server.node) this.checkExpiry(server, healthyFor);
    }
  }

  private healthySince(server: ServerMonitor): Micros {
    const { leader } = server;
    const all = [...this.servers.values()];
    const since = (members: readonly ServerMonitor[]): Micros =>
      Math.max(
        this.world.undisturbedSince(members.map(({ node }) => node)),
        ...members.map((member) =>
          member.leader === leader ? member.stableSince : Number.POSITIVE_INFINITY,
        ),
        ...members.map(({ node }) => this.diskTroubleUntil.get(node) ?? 0),
      );
    const members = all.filter(({ node }) => node === server.node || node === leader);
    const voters = all.filter(({ isObserver }) => !isObserver);
    const others = voters
      .filter((other) => !members.includes(other))
      .map((other) => ({ other, at: since([...members, other]) }));
    others.sort((a, b) => (a.at < b.at ? -1 : a.at > b.at ? 1 : 0));
    const majority = [...members, ...others.map(({ other }) => other)].slice(
      0,
      Math.max(members.length, (voters.length >> 1) + (server.isObserver ? 2 : 1)),
    );
    return since(majority);
  }

  private checkResponses(server: ServerMonitor, healthyFor: Micros): void {
    const now = this.world.now();
    for (const { model, isBlocked, readyAt, fail } of server.connections) {
      const [call] = model.calls;
      const [frame] = model.unsent;
      const isLate = (since: Micros): boolean =>
        Math.min(now - since, healthyFor) > commitWithin + server.limits.tick;
      if (model.phase === "connecting" && isLate(readyAt))
        fail("metadata-progress", [], "does not answer a connect request");
      if (call !== undefined && isLate(call.since))
        fail("metadata-progress", [], `does not complete a ${call.request.op}`);
      // A response that was held during a fault waits for the client's next heartbeat.
      if (
        frame !== undefined &&
        !isBlocked &&
        now - frame.since < healthyFor - commitWithin &&
        isLate(Math.max(frame.since, readyAt))
      )
        fail("metadata-progress", frame.about, `does not send ${frame.what}`);
    }
  }

  private checkExpiry({ history, limits, fail, node }: ServerMonitor, healthyFor: Micros): void {
    const now = this.world.now();
    for (const [id, { timeoutMs }] of history.latest.sessions) {
      const silentFor = Math.min(healthyFor, now - (history.lifetimes.get(id)?.activeAt ?? now));
      // The leader allows a third of the timeout and a tick for reports, and checks once per tick.
      if (silentFor > (timeoutMs * millisecond * 4) / 3 + 2 * limits.tick + commitWithin)
        fail(
          "metadata-expiry",
          [sessionName(id)],
          `${node} does not expire it after ${silentFor} µs of silence; its timeout is ${timeoutMs} ms`,
        );
    }
    const dueSince = new Map<ModelZnode, Micros>();
    for (const [path, znode] of history.latest.znodes) {
      // A server observes age only while it runs.
      const observed = Math.min(history.ageOf(znode), healthyFor) * observedShareMin - observationDelayMax;
      if (!isExpired(znode, znode.mtime + observed / millisecond)) continue;
      const since = this.dueSince.get(znode) ?? now;
      dueSince.set(znode, since);
      if (Math.min(healthyFor, now - since) > limits.sweepInterval + limits.tick + commitWithin)
        fail(
          "metadata-expiry",
          [znodeName(path)],
          `${node} does not delete it, although it has been due for ${now - since} µs`,
        );
    }
    this.dueSince = dueSince;
  }
}
