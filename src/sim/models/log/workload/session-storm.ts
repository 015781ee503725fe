import { LogError } from "../../../../core/base/errors.ts";
import { type Micros, second } from "../../../../core/base/units.ts";
import type { Client } from "../../../../core/client/client.ts";
import type { ClientHost } from "../../../engine/scenario.ts";
import { encodePayload, payloadKeyOf } from "./payload.ts";
import type { Recorder } from "./recorder.ts";

/**
 * Together with the regular clients, more sessions than any node retains; see `simulatedLimits` and
 * `process.sessionsSpread`.
 */
const clientCount = 12;
const appendsEach = 3;
const bodyBytes = 24;
const timeout: Micros = 2 * second;

interface StormClient {
  readonly host: ClientHost;
  payloads: number;
}

/** Clients that connect at the same time, each open a session for a few appends, and disconnect. */
export class SessionStorm {
  private readonly recorder: Recorder;
  private readonly host: () => ClientHost;
  private readonly connect: (host: ClientHost) => Client;
  private readonly now: () => Micros;
  private readonly clients: StormClient[] = [];
  /** Calls in flight. */
  inFlight = 0;

  constructor(
    recorder: Recorder,
    world: { host(): ClientHost; connect(host: ClientHost): Client; now(): Micros },
  ) {
    this.recorder = recorder;
    this.host = () => world.host();
    this.connect = (host) => world.connect(host);
    this.now = () => world.now();
  }

  /** Starts a storm, unless the previous one is still running. Client hosts are reused. */
  start(): void {
    if (this.inFlight > 0) return;
    while (this.clients.length < clientCount) this.clients.push({ host: this.host(), payloads: 0 });
    for (const stranger of this.clients) this.runSession(stranger);
  }

  private runSession(stranger: StormClient): void {
    const { host } = stranger;
    const client = this.connect(host);
    let left = appendsEach;
    for (let i = 0; i < appendsEach; i++) {
      const key = payloadKeyOf(host.client, stranger.payloads);
      stranger.payloads += 1;
      const operation = this.recorder.append(host.client, this.now(), [key]);
      this.inFlight += 1;
      client.append([encodePayload(key, bodyBytes)], { timeout }, (error, value) => {
        this.inFlight -= 1;
        left -= 1;
        if (error === undefined) this.recorder.appended(operation, this.now(), value.indexes);
        else if (error instanceof LogError) this.recorder.refused(operation, this.now(), error);
        else throw error;
        if (left === 0) client.close(() => {});
      });
    }
  }
}
