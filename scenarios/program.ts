import { crc32c } from "#core/base/crc32c";
import { second } from "#core/base/units";
import type { Application, Command } from "#core/commitlog/application";
import { simulateProgram } from "#sim/program/simulate-program";
import type { Scenario } from "#sim/scenario";

/**
 * Responds to each command with its position and a checksum of all commands so far, so any divergence stays
 * visible.
 */
class Chain implements Application {
  private count = 0;
  private checksum = 0;

  apply({ body }: Command): Uint8Array {
    this.count += 1;
    this.checksum = crc32c(body, 0, body.length, this.checksum);
    return this.encodeState();
  }

  private encodeState(): Uint8Array {
    return new TextEncoder().encode(`${this.count} ${this.checksum}`);
  }

  *snapshot(): Iterator<Uint8Array> {
    yield this.encodeState();
  }

  restore(chunks: Iterable<Uint8Array>): void {
    for (const chunk of chunks) {
      const [count, checksum] = new TextDecoder().decode(chunk).split(" ");
      this.count = Number(count);
      this.checksum = Number(checksum);
    }
  }
}

/**
 * Nodes that run a program crash and are partitioned, and some restart from a snapshot. Every command must
 * always have the same outcome.
 */
export const program: Scenario = simulateProgram(
  {
    application: () => new Chain(),
    command: (draw) => new Uint8Array(20 + draw(80)).fill(draw(256)),
  },
  {
    name: "program",
    summary: "programs apply each command once, with one outcome",
    duration: 60 * second,
    reaches: ["retry-deduplicated"],
  },
);
