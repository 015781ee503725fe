import { type Micros, millisecond, second } from "../../../../core/base/units.ts";
import type { Client } from "../../../../core/client/client.ts";
import type { ClientHost } from "../../../engine/scenario.ts";
import type { ServiceWorld } from "../../../engine/service.ts";
import { decodePayload, encodePayload, payloadKeyOf, payloadName } from "../workload/payload.ts";

const clients = 3;
const roundEvery: Micros = 2 * second;
/** Shorter than a commit, so that each client has several appends in flight. */
const gapMax: Micros = 2 * millisecond;
const appendsPerRound = 6;

/** More clients than the nodes have sessions. Their sessions are evicted with appends in flight. */
export class EvictedClients {
  private readonly world: ServiceWorld;
  private readonly connect: (host: ClientHost) => Client;
  private isStopped = false;

  constructor(world: ServiceWorld, connect: (host: ClientHost) => Client) {
    this.world = world;
    this.connect = connect;
  }

  start(): void {
    for (let i = 0; i < clients; i++) {
      const host = this.world.client();
      this.append(host, this.connect(host), 0);
    }
    const indexes = new Map<number, number>();
    this.connect(this.world.client()).tail(
      0,
      {},
      {
        entries: (entries) => {
          for (const { index, body } of entries) {
            const key = decodePayload(body);
            if (key >= 0 && indexes.has(key)) this.duplicated(key, indexes.get(key), index);
            indexes.set(key, index);
          }
        },
        failed: (error) => {
          throw error;
        },
      },
    );
  }

  private append(host: ClientHost, client: Client, count: number): void {
    if (this.isStopped) return;
    client.append([encodePayload(payloadKeyOf(host.client, count), 0)], { timeout: second }, () => undefined);
    const now = this.world.now();
    const endsRound = count % appendsPerRound === appendsPerRound - 1;
    const from = endsRound ? now - (now % roundEvery) + roundEvery : now;
    this.world.at(from + (host.random.draw("gap", count) % gapMax), () =>
      this.append(host, client, count + 1),
    );
  }

  private duplicated(key: number, first: number | undefined, again: number): void {
    const message = `${payloadName(key)} is in the log twice`;
    this.world.fail({
      checker: "append-once",
      kind: "safety",
      message,
      explanation: `It is entry ${first} and entry ${again}.`,
    });
  }

  stop(): void {
    this.isStopped = true;
  }
}
