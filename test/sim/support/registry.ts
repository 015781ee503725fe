import type { MachineAddress, MachinePorts } from "#sim/engine/scenario";
import type { CreateService } from "#sim/engine/service";
import { SimEnsemble } from "#sim/models/metadata/ensemble";
import { SimMetadata } from "#sim/models/metadata/sim-metadata";

const lookEvery = 200_000;

/** Machines that only keep their names registered in shared metadata while they run. */
export const registry: CreateService = ({ machines, world }) => {
  const ensemble = new SimEnsemble(world);
  const pathOf = ({ node }: MachineAddress): string => `/${node}`;
  const createNode = (spec: MachineAddress, { clock, process }: MachinePorts) => ({
    start: (done: () => void): void => {
      const metadata = new SimMetadata(ensemble, process, clock);
      const look = (): void => {
        metadata.exists(pathOf(spec), (error, stat) => {
          if (error === undefined && stat === undefined)
            metadata.create(pathOf(spec), new Uint8Array(0), "ephemeral", () => undefined);
        });
        clock.at(clock.monotonic() + lookEvery, look);
      };
      look();
      done();
    },
    stop: (done: () => void): void => done(),
  });
  return {
    roles: { worker: { createNode } },
    acked: 0,
    start: () => undefined,
    finish: () => undefined,
    waitingFor: () => {
      const missing = (machines["worker"] ?? []).find((one) => ensemble.view(pathOf(one)) === undefined);
      return missing && `${missing.node} is not registered`;
    },
  };
};
