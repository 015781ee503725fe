import type { GroupId } from "../../../../core/base/brand.ts";
import { type Micros, millisecond, second } from "../../../../core/base/units.ts";
import { Client, type TailHandle } from "../../../../core/client/client.ts";
import { clientConfig } from "../../../../core/client/client-config.ts";
import type { ClientHost, MachineAddress } from "../../../engine/scenario.ts";
import type { ServiceWorld } from "../../../engine/service.ts";
import { decodePayload, encodePayload, payloadKeyOf, payloadName } from "../workload/payload.ts";

const roundEvery: Micros = 700 * millisecond;
const appendsPerRound = 4;
/** Shorter than a commit, so that the call ends while its request is in flight. */
const shortTimeout: Micros = 300;
const pauseMax: Micros = 100 * millisecond;

/**
 * Interrupts its calls while their requests are in flight. Some of the appends that share a request time out, and its
 * tail is paused while it waits for them. It has no session, so a call that times out leaves the client's queue.
 *
 * - `tail-integrity`: the tail delivers each acknowledged entry at its index, in order, and nothing while it is paused.
 */
export class InterruptingClient {
  private readonly world: ServiceWorld;
  private readonly host: ClientHost;
  private readonly client: Client;
  /** Payload keys by index. */
  private readonly acknowledged = new Map<number, number>();
  private readonly delivered = new Map<number, number>();
  /** The first index that the tail has not passed. */
  private next = 0;
  private rounds = 0;
  private isPaused = false;
  private isStopped = false;

  constructor(world: ServiceWorld, group: GroupId, peers: readonly MachineAddress[]) {
    this.world = world;
    this.host = world.client();
    const { clock, network, random, name } = this.host;
    this.client = new Client(clientConfig({ group, peers, name, sessions: false }), {
      clock,
      network,
      random,
    });
  }

  start(): void {
    const tail = this.client.tail(
      0,
      {},
      {
        entries: (entries, next) => {
          if (this.isPaused) this.fail(`a paused tail delivers the entries before ${next}`);
          for (const { index, body } of entries) {
            if (index < this.next) this.fail(`a tail delivers entry ${index}, but has passed it before`);
            this.delivered.set(index, decodePayload(body));
          }
          const from = this.next;
          this.next = next;
          for (let index = from; index < next; index++) this.compare(index);
        },
        failed: (error) => {
          throw error;
        },
      },
    );
    this.round(tail);
  }

  stop(): void {
    this.isStopped = true;
  }

  private round(tail: TailHandle): void {
    if (this.isStopped) return;
    const { world, host } = this;
    const number = this.rounds++;
    const drawn = host.random.draw("interruptions", number);
    for (let at = 0; at < appendsPerRound; at++)
      this.append(number * appendsPerRound + at, (drawn >>> at) % 2 === 0 ? shortTimeout : second);
    this.isPaused = true;
    tail.pause();
    world.at(world.now() + ((drawn >>> appendsPerRound) % pauseMax), () => {
      this.isPaused = false;
      tail.resume();
    });
    world.at(world.now() + roundEvery, () => this.round(tail));
  }

  private append(count: number, timeout: Micros): void {
    const key = payloadKeyOf(this.host.client, count);
    this.client.append([encodePayload(key, 0)], { timeout }, (error, result) => {
      if (error !== undefined) return;
      const index = result.indexes[0] as number;
      this.acknowledged.set(index, key);
      this.compare(index);
    });
  }

  private compare(index: number): void {
    const expected = this.acknowledged.get(index);
    const actual = this.delivered.get(index);
    if (expected === undefined || index >= this.next || actual === expected) return;
    const found = actual === undefined ? "skips that index" : `delivers ${payloadName(actual)} there`;
    this.fail(`the append of ${payloadName(expected)} returns index ${index}, but a tail ${found}`);
  }

  private fail(message: string): void {
    const explanation = `${this.host.name} has no session. It pauses its tail, and some appends of each request time out.`;
    this.world.fail({ checker: "tail-integrity", kind: "safety", message, explanation });
  }
}
