import { required } from "../../core/base/assert.ts";
import type { ClientHost } from "../scenario.ts";

/** The random choices of one activity of a process. They do not depend on other processes, which helps shrinking. */
export class Draws {
  private readonly random: ClientHost["random"];
  private readonly stream: string;
  private key = 0;

  constructor({ random, process }: Pick<ClientHost, "random" | "process">, activity: string) {
    this.random = random;
    this.stream = `${activity}.${process.life}`;
  }

  /** An integer from 0 to `count` - 1. */
  below(count: number): number {
    return this.random.draw(this.stream, this.key++) % Math.max(1, count);
  }

  oneIn(count: number): boolean {
    return this.below(count) === 0;
  }

  of<T>(choices: readonly T[]): T {
    return required(choices[this.below(choices.length)], "there is something to choose from");
  }
}
