import type { NodeId } from "../../../../../core/base/brand.ts";
import { openSegmentsDefault } from "../../../../../core/storage/open-files.ts";
import type { ServiceWorld } from "../../../../engine/service.ts";
import type { SimProcess } from "../../../../world/process.ts";

interface Resource {
  readonly name: string;
  /** What may remain for good, such as the files of a longer log, or the timers of a new leader. */
  readonly slack: number;
  level(process: SimProcess): number;
}

/** The timers, open files and queued bytes of each process, compared with those before the load. */
export class IdleLevels {
  private readonly levels: {
    readonly process: SimProcess;
    readonly resource: Resource;
    readonly idle: number;
  }[];

  /** Call it while the clients are connected and idle. */
  constructor(service: ServiceWorld) {
    const { network, processes } = service.world;
    const machines = new Set<string>(
      Object.values(service.machines).flatMap((all) => all.map(({ node }) => node)),
    );
    const resources: readonly Resource[] = [
      { name: "timers", slack: 8, level: ({ clock }) => clock?.timerCount ?? 0 },
      {
        name: "open files",
        slack: openSegmentsDefault + 8,
        level: ({ id }) => (machines.has(id) ? service.diskOf(id as NodeId).open.size : 0),
      },
      {
        name: "queued bytes",
        slack: 0,
        level: (process) => [...network.ends(process)].reduce((sum, end) => sum + end.queuedBytes(), 0),
      },
    ];
    this.levels = processes.flatMap((process) =>
      resources.map((resource) => ({ process, resource, idle: resource.level(process) })),
    );
  }

  /** @returns a function that describes a level that has been too high at each of its calls so far. */
  excess(): () => string | undefined {
    let suspects = this.levels;
    return () => {
      suspects = suspects.filter(
        ({ process, resource, idle }) => resource.level(process) > idle + resource.slack,
      );
      const [first] = suspects;
      if (first === undefined) return undefined;
      const { process, resource, idle } = first;
      return `${process.id} has ${resource.level(process)} ${resource.name}, and had ${idle} before the load`;
    };
  }
}
