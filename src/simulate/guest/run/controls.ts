import { deserialize, serialize } from "node:v8";
import type { NodeId } from "../../../core/base/brand.ts";
import { millisecond } from "../../../core/base/units.ts";
import { createQuery } from "../databases/client-query.ts";
import type { Guest } from "../guest.ts";
import type { Simulation } from "../protocol.ts";
import { createAssertions } from "./assertions.ts";
import { partition } from "./partitions.ts";
import type { RunState } from "./run-state.ts";
import type { Supervisor } from "./supervisor.ts";
import { createWorkloads } from "./workloads.ts";

/** The client's `sim`. */
export function controlsOf(
  run: RunState,
  client: Guest,
  supervisors: ReadonlyMap<string, Supervisor>,
): Simulation {
  const { realm } = client;
  const { cluster } = run;
  const invalid = (message: string): Error => new realm.global.TypeError(message);
  const checked = (method: string, name: string, known: readonly string[]): NodeId => {
    if (known.includes(name)) return name as NodeId;
    throw invalid(
      `sim.${method}: there is no host ${JSON.stringify(name)}. The hosts are ${known.join(", ")}.`,
    );
  };
  const spanOf = (method: string, ms: number): number => {
    if (Number.isFinite(ms) && ms >= 0) return Math.max(1, Math.round(ms * millisecond));
    throw invalid(`sim.${method}: ${ms} is not a number of milliseconds.`);
  };
  /** A fault takes effect between two turns. `act` calls `done` when the client may continue. */
  const inject = (
    method: string,
    host: string,
    act: (node: NodeId, done: () => void) => void,
  ): Promise<void> => {
    const node = checked(method, host, cluster.machines);
    if (method !== "resume" && method !== "freeDisk") run.timeline.activity.scriptedFaults.push(run.now);
    return new realm.Promise((resolve) => {
      const done = client.scoped(() => resolve());
      run.after(0, () => act(node, () => client.later(0, done)));
    });
  };

  const methods: Omit<Simulation, "seed" | "data" | "prepared" | "faulty"> = {
    ...createAssertions(run, client),
    ...createWorkloads(run, client),
    query: createQuery(run, client),
    sleep: (ms) => {
      const span = spanOf("sleep", ms);
      return new realm.Promise((resolve) => client.later(span, resolve));
    },
    state: (host) => {
      const state = supervisors.get(checked("state", host, cluster.machines))?.standInState;
      if (state === undefined)
        throw invalid(`sim.state: ${host} is not a stand-in, so ask it over the network.`);
      run.timeline.activity.mayHaveChecked = true;
      return realm.adopt(deserialize(serialize(state)));
    },
    crash: (host, how = "kill") => {
      if (how !== "kill" && how !== "power")
        throw invalid(`sim.crash: ${how} is neither "kill" nor "power".`);
      return inject("crash", host, (node, done) => {
        cluster.crash(node, how);
        cluster.hold(node, true);
        done();
      });
    },
    restart: (host) =>
      inject("restart", host, (node, done) => {
        cluster.crash(node, "kill");
        cluster.hold(node, false);
        cluster.start(node);
        const supervisor = supervisors.get(node);
        if (supervisor === undefined) done();
        else supervisor.whenListening(done);
      }),
    pause: (host) =>
      inject("pause", host, (node, done) => {
        cluster.pause(node);
        if (cluster.isPaused(node)) cluster.hold(node, true);
        done();
      }),
    resume: (host) =>
      inject("resume", host, (node, done) => {
        if (cluster.isPaused(node)) cluster.hold(node, false);
        cluster.resume(node);
        done();
      }),
    fillDisk: (host) =>
      inject("fillDisk", host, (node, done) => {
        cluster.fillDisk(node, 0);
        done();
      }),
    freeDisk: (host) =>
      inject("freeDisk", host, (node, done) => {
        cluster.fillDisk(node, Number.POSITIVE_INFINITY);
        done();
      }),
    stallDisk: (host, ms) => {
      const span = spanOf("stallDisk", ms);
      return inject("stallDisk", host, (node, done) => {
        run.world.count("hung-disk");
        run.world.trace.fault(node, "hung-disk", `until ${run.now + span}`);
        cluster.diskOf(node).stallFor(span);
        done();
      });
    },
    partition: (side, otherSide) => {
      const namesOf = (names: readonly string[]): string[] => {
        if (!Array.isArray(names)) throw invalid('sim.partition: each side is an array, such as ["a", "b"].');
        return Array.from(names, (name) => checked("partition", name, [...run.peers.keys()]));
      };
      const one = namesOf(side);
      const other = namesOf(otherSide ?? cluster.machines).filter((name) => !one.includes(name));
      if (one.length === 0 || other.length === 0)
        throw invalid('sim.partition: one side is empty. To cut off the client, pass ["client"] as a side.');
      run.timeline.activity.scriptedFaults.push(run.now);
      return realm.adopt({ heal: realm.own(partition(run, one, other)) });
    },
  };

  const sim = realm.adopt({
    seed: run.world.seed,
    data: deserialize(serialize(run.plan.client.data)),
    prepared: deserialize(serialize(run.prepared)),
    ...Object.fromEntries(Object.entries(methods).map(([name, method]) => [name, realm.own(method)])),
  });
  const faulty = { get: () => run.isFaulty, enumerable: true };
  return Object.defineProperty(sim, "faulty", faulty) as Simulation;
}
