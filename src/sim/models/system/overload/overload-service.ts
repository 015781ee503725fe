import { required } from "../../../../core/base/assert.ts";
import { runSteps, type Task } from "../../../../core/base/task.ts";
import { type Micros, second } from "../../../../core/base/units.ts";
import type { CreateService, Role } from "../../../engine/service.ts";
import { StableLeaders } from "../availability/stable-leaders.ts";
import { batch, burst, burstsDuringFaults } from "./bursts.ts";
import { IdleLevels } from "./checkers/idle-levels.ts";
import { Responses } from "./checkers/responses.ts";
import { storedWritesFlaw } from "./checkers/stored-writes.ts";
import type { Bottleneck } from "./hardware.ts";
import { isAcknowledged } from "./load-client.ts";
import { LoadRun, seconds } from "./load-run.ts";
import type { CreateLoadedService } from "./loaded-service.ts";
import { catchUp, largeWrites, readAll } from "./transfers.ts";

type Shape = "burst" | "batch" | "bursts during faults" | "large writes" | "catch-up" | "snapshot" | "reader";

const shapes: { readonly [shape in Shape]: (run: LoadRun) => Task<void> } = {
  burst,
  batch,
  "bursts during faults": burstsDuringFaults,
  "large writes": largeWrites,
  "catch-up": catchUp,
  snapshot: catchUp,
  reader: readAll,
};

/** One run. `load.clients` replaces its number of heavy clients, and the settings of the hardware its bottleneck. */
export type LoadCase = readonly [
  shape: Shape,
  bottleneck: Bottleneck,
  heavyClients: number,
  destination?: "shared",
];

const clientsStartAt: Micros = 2 * second;
/** Timers that are not cancelled have fired by then. */
const idleWithin: Micros = 45 * second;

/** A service under more load than its hardware can take. Consecutive seeds, from 1, run the cases in turn. */
export function underLoad(createService: CreateLoadedService, cases: readonly LoadCase[]): CreateService {
  return (world) => {
    const position = (world.world.seed + cases.length - 1) % cases.length;
    const [shape, bottleneck, heavyClients, destination] = required(cases[position], "every seed has a case");
    const hasFaults = shape === "bursts during faults";
    const service = createService(world, {
      needsSnapshots: shape === "snapshot",
      hasFaults,
      isShared: destination === "shared",
    });
    const run = new LoadRun(world, service, `"${shape}"`, bottleneck);
    const leaders = new StableLeaders(world);
    const responses = new Responses();
    let activity: string | undefined = "the clients connect";

    function* checkEnds(checker: string, remaining: () => string | undefined, expected: string): Task<void> {
      if (yield* run.until(idleWithin, () => remaining() === undefined)) return;
      run.check(checker, false, remaining() ?? "", `${expected} within ${seconds(idleWithin)}`);
    }

    function* steps(): Task<void> {
      yield* run.sleep(clientsStartAt);
      yield* run.connect(world.clients || heavyClients);
      yield* run.sleep(second);
      const idleLevels = new IdleLevels(world);
      if (service.group !== undefined && !hasFaults)
        leaders.allow(service.group, 0, `nothing has failed, and the load is "${shape}" on ${run.hardware}`);
      activity = `the load "${shape}" runs`;
      run.hardware.setLimited(true);
      yield* shapes[shape](run);
      run.hardware.setLimited(false);
      yield* run.settle(run.writes, idleWithin);
      yield* checkEnds("every-request-is-answered", responses.owing(), "a response or a closed connection");
      yield* checkEnds("returns-to-idle", idleLevels.excess(), "about the same level");
      activity = "the writes are read back";
      const flaw = storedWritesFlaw(run.clients, yield* run.readBack());
      if (flaw !== undefined) world.fail(flaw);
      activity = undefined;
    }

    const watched = (role: Role): Role => ({
      ...role,
      createNode: (spec, ports) => {
        responses.watch(ports);
        return role.createNode(spec, ports);
      },
    });
    return {
      roles: Object.fromEntries(Object.entries(service.roles).map(([kind, role]) => [kind, watched(role)])),
      checkers: [leaders],
      restWithin: 240 * second,
      get acked() {
        return run.writes.filter(isAcknowledged).length;
      },
      start: () => runSteps(steps()),
      finish: () => {
        run.isHealed = true;
      },
      waitingFor: () => activity,
    };
  };
}
