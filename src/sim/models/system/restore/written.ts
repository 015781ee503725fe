import type { RestoredGroup } from "./restored-group.ts";

/** A service that is restored, with clients that keep positions in it. */
export interface RestoredService {
  readonly group: RestoredGroup;
  readonly acked: number;
  /** @param isOver whether the faults and the restores have ended. */
  start(isOver: () => boolean): void;
  waitingFor(): string | undefined;
  checkEnd?(): void;
}

/** What was acknowledged since the latest restore, and what each reader has received. */
export class Written {
  acked = 0;
  /** Whether the writer has stopped. */
  isComplete = false;
  private readonly group: RestoredGroup;
  private readonly byGeneration: string[][] = [];
  private readonly received = new Map<string, Set<string>>();
  private readonly reading = new Set<string>();

  constructor(group: RestoredGroup) {
    this.group = group;
  }

  /** @param generation in which the write was sent. */
  acknowledged(text: string, generation: number): void {
    this.acked += 1;
    this.byGeneration[generation] ??= [];
    this.byGeneration[generation].push(text);
  }

  /** @returns the set to which the reader adds what it receives. */
  addReader(name: string): Set<string> {
    const received = new Set<string>();
    this.received.set(name, received);
    this.reading.add(name);
    return received;
  }

  /** The reader has found nothing more, after the writer had stopped. */
  caughtUp(name: string): void {
    this.reading.delete(name);
  }

  waitingFor(): string | undefined {
    return this.reading.size === 0 ? undefined : `${[...this.reading].join(", ")} have not caught up`;
  }

  check(): void {
    const { group } = this;
    for (const [name, received] of this.received) {
      const skipped = this.byGeneration[group.generation]?.find((text) => !received.has(text));
      if (skipped !== undefined)
        group.fail(
          `${name} has skipped ${skipped}, which was acknowledged after restore ${group.generation}`,
        );
    }
  }
}
