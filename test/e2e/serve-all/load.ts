import * as path from "node:path";
import type { Containers } from "../deploy/containers.ts";

const script = `${process.execPath} ${path.join(import.meta.dirname, "load.mjs")}`;

/** Writers of all seven services, on the client's machine. */
export class Load {
  private readonly machines: Containers;
  private readonly name: string;
  private readonly periods: { readonly title: string; readonly from: number; readonly to: number }[] = [];

  constructor(machines: Containers, name: string) {
    this.machines = machines;
    this.name = name;
  }

  async start(): Promise<void> {
    await this.machines.type(`{ ${script} write ${this.name} > ${this.name}.log 2>&1 & }`);
    await this.progress();
  }

  /** Waits until each service has acknowledged another write. */
  async progress(): Promise<void> {
    await this.machines.type(`rm -f ${this.name}.*.progress`);
    await this.machines.until(`[ $(ls ${this.name}.*.progress 2>/dev/null | wc -l) = 7 ]`);
  }

  async stop(): Promise<void> {
    await this.machines.until(`touch ${this.name}.stop && [ -s ${this.name} ]`);
  }

  /** Fails if an acknowledged write is lost. */
  async check(): Promise<void> {
    await this.machines.type(`${script} check ${this.name}`);
  }

  /** Names the period that ends now, for `report`. */
  note(title: string, from: number): void {
    this.periods.push({ title, from, to: Date.now() });
  }

  /** After `stop`: each service's longest time between two acknowledgements in each period, in milliseconds. */
  async report(): Promise<{ readonly gaps: object; readonly hasKeptLock: boolean }> {
    const { services, hasKeptLock } = JSON.parse(await this.machines.type(`cat ${this.name}`));
    const gaps = this.periods.map(({ title, from, to }) => {
      const longest = (times: readonly number[]): number =>
        Math.max(
          ...times.map((time, at) => (at > 0 && time > from && time <= to ? time - times[at - 1] : 0)),
        );
      return [title, Object.fromEntries(services.map(([name, { times }]) => [name, longest(times)]))];
    });
    return { gaps: Object.fromEntries(gaps), hasKeptLock };
  }
}
