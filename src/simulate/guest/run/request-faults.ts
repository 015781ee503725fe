/** The faults that provoke races between requests. */
import { type Micros, millisecond, second } from "../../../core/base/units.ts";
import type { FaultControls } from "../../../sim/faults/fault-controls.ts";
import { within } from "../../../sim/faults/helpers.ts";
import type { Site } from "../../../sim/world/decisions.ts";
import type { ScheduledRequestFault } from "../protocol.ts";
import type { RunState } from "./run-state.ts";
import { clientName } from "./timeline.ts";

/** Longer than the default pause of `sim.clients`, so that every loop has a request waiting. */
const holdTime: Micros = 250 * millisecond;
const stallMax: Micros = 6 * second;
/** A stalled request continues this long before the faults end, so that it does not race with the final reads. */
const settleTime: Micros = 500 * millisecond;
/** A stall hits one of this many next replies, so that it can fall after any call of a request. */
const repliesMax = 8;

const seconds = (time: Micros): string => `${(time / second).toFixed(2)} s`;

export class RequestFaults {
  private readonly run: RunState;
  /** The stall that is due, and how many replies it lets pass first. */
  private dueStall: { skips: number; readonly time: Micros } | undefined;
  private duplicates: { readonly site: Site; count: number } | undefined;

  constructor(run: RunState) {
    this.run = run;
  }

  start(faults: FaultControls): void {
    this.repeat(
      faults,
      "releaseTogether",
      () => "1",
      () => this.holdRequests(),
    );
    this.repeat(
      faults,
      "stallRequest",
      (n) => {
        const draw = (name: string, low: number, high: number): number =>
          within(faults, { stream: `stallRequest.${name}`, key: n }, { low, high });
        // A short stall reorders requests, and a long one outlasts leases and timeouts.
        const time =
          draw("isLong", 0, 4) > 0 ? draw("for", second / 20, second / 2) : draw("for", second, stallMax);
        return `${draw("skips", 0, repliesMax - 1)} ${time}`;
      },
      (value) => {
        const [skips = 0, time = 0] = value.split(" ").map(Number);
        this.dueStall = { skips, time };
      },
    );
  }

  private repeat(
    faults: FaultControls,
    kind: ScheduledRequestFault,
    draw: (n: number) => string,
    act: (value: string) => void,
  ): void {
    const { mean } = this.run.plan.requestFaults?.[kind] ?? {};
    if (mean === undefined) return;
    faults.repeat(kind, { min: Math.ceil(mean / 2), max: Math.ceil((3 * mean) / 2) }, (n) => {
      const value = faults.decide({ kind, key: `${kind}#${n}` }, () =>
        this.run.isInMix(kind) ? draw(n) : undefined,
      );
      if (value !== undefined) act(value);
    });
  }

  private holdRequests(): void {
    const { run } = this;
    const { world, peers, timeline, plan } = run;
    const client = peers.get(clientName);
    const until = Math.min(run.now + holdTime, run.faultsEndAt);
    for (const host of plan.requestFaults?.releaseTogether?.hosts ?? []) {
      const target = peers.get(host);
      if (client !== undefined && target !== undefined)
        world.network.clog(client.process, target.process, until);
    }
    world.count("releaseTogether");
    timeline.note(clientName, `has its requests held until ${seconds(until)}, and then released together`, {
      fault: "releaseTogether",
    });
  }

  /** For how long `host` does not see the reply that has just arrived from `from`. Usually 0. */
  stallOfReply(host: string, from: string, port: number): Micros {
    const { run, dueStall } = this;
    if (dueStall === undefined || !run.plan.requestFaults?.stallRequest?.hosts.includes(host)) return 0;
    if (dueStall.skips-- > 0) return 0;
    this.dueStall = undefined;
    const time = Math.min(dueStall.time, run.faultsEndAt - settleTime - run.now);
    if (time <= 0) return 0;
    run.world.count("stallRequest");
    const stall = { until: run.now + time, connection: run.timeline.connectionAt(host, port, from) };
    const delay =
      stall.connection === undefined
        ? `a reply from ${from} is delayed`
        : `replies from ${from} to ${stall.connection} are delayed`;
    run.timeline.note(host, `stalls a request until ${seconds(stall.until)}: ${delay}`, {
      fault: "stallRequest",
      stall,
    });
    return time;
  }

  /** Whether to send this operation of a history twice at once. */
  duplicate(type: string, key: string | number): boolean {
    const { run } = this;
    const { world, plan, timeline } = run;
    const kind = "duplicateRequest";
    const probability = plan.requestFaults?.[kind];
    if (probability === undefined || !run.isFaulty) return false;
    this.duplicates ??= {
      site: world.decisions.site(kind, clientName, clientName, world.random.stream(kind)),
      count: 0,
    };
    if (!this.duplicates.site.occurs(this.duplicates.count++, run.isInMix(kind) ? probability : 0))
      return false;
    timeline.note(clientName, `sends ${type} ${JSON.stringify(key)} twice at once`, { fault: kind });
    return true;
  }
}
