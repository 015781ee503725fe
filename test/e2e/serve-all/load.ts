import * as path from "node:path";
import type { Containers } from "../deploy/containers.ts";

const script = `${process.execPath} ${path.join(import.meta.dirname, "load.mjs")}`;

/** Writers of all seven services, on the client's machine. */
export class Load {
  private readonly machines: Containers;
  private readonly name: string;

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

  /** Fails if an acknowledged write is lost. @returns the counts and gaps. */
  check(): Promise<string> {
    return this.machines.type(`${script} check ${this.name}`);
  }
}
