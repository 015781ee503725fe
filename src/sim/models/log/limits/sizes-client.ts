import { crc32c } from "../../../../core/base/crc32c.ts";
import { LogError } from "../../../../core/base/errors.ts";
import { kibibyte, type Micros, mebibyte, millisecond, second } from "../../../../core/base/units.ts";
import type { Client } from "../../../../core/client/client.ts";
import type { ClientHost, MachineAddress } from "../../../engine/scenario.ts";
import type { ServiceWorld } from "../../../engine/service.ts";

/** The documented limit, stated here independently of the code under test. */
const largestBytes = 4 * mebibyte;
const smallSizes = [0, 0, 0, 1, 2, 3, 4, 7, 8, 9, 511, 512, 4 * kibibyte];
/** By call number. Large entries are slow to simulate, so a run has few. */
const largeSizes = new Map([
  [5, largestBytes + 1],
  [20, largestBytes],
  [60, largestBytes - 1],
]);
const timeout: Micros = 8 * second;
const pauseMax: Micros = 500 * millisecond;

/** Appends entries of boundary sizes, one call at a time, and checks that a tail delivers each unchanged. */
export class SizesClient {
  acked = 0;
  private readonly world: ServiceWorld;
  private readonly connect: (host: ClientHost) => Client;
  private readonly nodes: readonly MachineAddress[];
  private readonly host: ClientHost;
  private writer: Client;
  /** A description of each entry, by index, as acknowledged or as delivered: whichever came first. */
  private readonly entries = new Map<number, string>();
  private lastAcked = -1;
  private nextDelivered = 0;
  private calls = 0;
  private isFinished = false;

  constructor(world: ServiceWorld, nodes: readonly MachineAddress[], connect: (host: ClientHost) => Client) {
    this.world = world;
    this.connect = connect;
    this.nodes = nodes;
    this.host = world.client();
    this.writer = this.connect(this.host);
  }

  start(): void {
    this.append();
    this.connect(this.world.client()).tail(
      0,
      {},
      {
        entries: (entries, next) => {
          for (const { index, body } of entries) this.record(index, body);
          this.nextDelivered = next;
        },
        failed: ({ message }) => this.fail(`the tail failed at entry ${this.nextDelivered}`, message),
      },
    );
  }

  private append(): void {
    if (this.isFinished) return;
    const { clock, random } = this.host;
    const call = this.calls++;
    const drawn = random.draw("sizes", call);
    const bytes = largeSizes.get(call) ?? smallSizes[drawn % smallSizes.length] ?? 0;
    const count = largeSizes.has(call) ? 1 : 1 + ((drawn >>> 8) % 5);
    const bodies = Array.from({ length: count }, (_, i) => new Uint8Array(bytes).fill(call + i));
    const next = (): void =>
      void clock.at(clock.monotonic() + ((drawn >>> 12) % pauseMax), () => this.append());
    // A new client needs a free connection slot.
    if (call % 10 === 9) {
      this.writer.close(() => undefined);
      this.writer = this.connect(this.host);
    }
    const since = this.world.now();
    try {
      this.writer.append(bodies, { timeout }, (error, result) => {
        if (error === undefined) this.acknowledged(result.indexes, bodies);
        else if (this.world.undisturbedSince(this.nodes.map(({ node }) => node)) <= since)
          this.fail(`an append of ${bytes} bytes failed without a fault`, error.message);
        next();
      });
      if (bytes > largestBytes) this.fail(`an entry of ${bytes} bytes was accepted`, "It exceeds the limit.");
    } catch (error) {
      if (!(error instanceof LogError)) throw error;
      if (bytes <= largestBytes || error.code !== "entry-too-large")
        this.fail(`an entry of ${bytes} bytes was refused with ${error.code}`, error.message);
      next();
    }
  }

  private acknowledged(indexes: readonly number[], bodies: readonly Uint8Array[]): void {
    for (const [at, body] of bodies.entries()) {
      this.lastAcked = indexes[at] ?? -1;
      if (this.lastAcked < this.nextDelivered && !this.entries.has(this.lastAcked))
        this.fail(`the tail skipped entry ${this.lastAcked}`, `It has ${body.length} bytes.`);
      this.record(this.lastAcked, body);
      this.acked += 1;
    }
  }

  private record(index: number, body: Uint8Array): void {
    const found = `${body.length} bytes with the checksum ${crc32c(body)}`;
    const known = this.entries.getOrInsert(index, found);
    if (known !== found) this.fail(`entry ${index} was not delivered as appended`, `${known}, and ${found}.`);
  }

  private fail(message: string, explanation: string): void {
    this.world.fail({ checker: "boundary-sizes", kind: "safety", message, explanation });
  }

  finish(): void {
    this.isFinished = true;
  }

  waitingFor(): string | undefined {
    return this.nextDelivered > this.lastAcked
      ? undefined
      : `the tail is at entry ${this.nextDelivered}, but entry ${this.lastAcked} was acknowledged`;
  }
}
