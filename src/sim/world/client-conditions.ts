import type { Micros } from "../../core/base/units.ts";
import { Cpu } from "./cpu.ts";
import type { Decisions, Site } from "./decisions.ts";
import type { SimProcess } from "./process.ts";
import type { RandomStream, SeededRandom } from "./random.ts";
import type { Scheduler, SimEvent } from "./scheduler.ts";
import type { WorldSettings } from "./settings.ts";

interface Surroundings {
  readonly scheduler: Scheduler;
  readonly settings: WorldSettings;
  readonly random: SeededRandom;
  readonly decisions: Decisions;
}

/** What the settings `client.*` do to a process that runs an application, rather than a server. */
export class ClientConditions {
  private readonly process: SimProcess;
  private readonly world: Surroundings;
  private readonly lookups: RandomStream;
  private readonly pauses: Site;
  private readonly blocks: Site;
  /** Each gives its decisions a stable number. */
  private readonly counts = { dials: 0, frames: 0, handlers: 0 };

  constructor(process: SimProcess, world: Surroundings) {
    this.process = process;
    this.world = world;
    const { id } = process;
    const site = (kind: string): Site =>
      world.decisions.site(kind, id, id, world.random.stream(`client(${id}).${kind}`));
    this.lookups = world.random.stream(`client(${id}).lookup`);
    this.pauses = site("client-pause");
    this.blocks = site("blocking-handler");
  }

  /** How long the next dial waits for its name to resolve. Like Node.js, a client caches no address. */
  lookupTime(): Micros {
    const max = this.world.settings["client.lookupMax"];
    return max === 0 ? 0 : this.lookups.between(this.counts.dials++, Math.floor(max / 2), max);
  }

  /**
   * Sometimes pauses the process just after a frame has arrived. It then handles that frame before its overdue timers.
   * @returns whether the event has been postponed.
   */
  pausesBefore(arrival: SimEvent): boolean {
    const { settings } = this.world;
    const span = this.pauses.value(
      this.counts.frames++,
      settings["client.pause"],
      settings["client.pauseMax"],
    );
    if (span > 0) this.cpu.interrupt(arrival, span);
    return span > 0;
  }

  /**
   * A workload calls this in each callback of the application, which sometimes blocks the event loop. For the rest of
   * the turn, the process's clock then shows the end of the block, and its frames leave no earlier.
   */
  runHandler(): void {
    const { settings, scheduler } = this.world;
    const span = this.blocks.value(
      this.counts.handlers++,
      settings["client.block"],
      settings["client.blockMax"],
    );
    if (span === 0) return;
    this.process.blockedUntil = Math.max(scheduler.now, this.process.blockedUntil) + span;
    this.cpu.spend(span);
  }

  private get cpu(): Cpu {
    this.process.cpu ??= new Cpu(this.world.scheduler);
    return this.process.cpu;
  }
}
