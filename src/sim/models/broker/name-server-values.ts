import { runSteps, type Task, wait } from "../../../core/base/task.ts";
import { millisecond } from "../../../core/base/units.ts";
import { requests, responseCodes } from "../../../core/broker/protocol/codes.ts";
import type { Fields } from "../../../core/broker/protocol/remoting.ts";
import {
  isOutcomeUnknown,
  type RemotingResponse,
  type Reply,
} from "../../../core/broker/protocol/remoting-server.ts";
import { pause } from "../../../core/io/pause.ts";
import { NameServerValues } from "../../../core/name-server/name-server-values.ts";
import { processDice } from "../../engine/dice.ts";
import type { MachinePorts } from "../../engine/scenario.ts";
import type { CreateService, ServiceWorld, SimService } from "../../engine/service.ts";

const keys = ["a", "b", "c"];

/** A name server's key-value store. Each key has one client, which runs in the server's process. */
class StoredValues implements SimService {
  readonly roles: SimService["roles"];
  acked = 0;
  private readonly world: ServiceWorld;
  /** For each key, the last acknowledged value, and those of later changes whose outcome is unknown. */
  private readonly possible = new Map<string, (string | undefined)[]>(keys.map((key) => [key, [undefined]]));
  /** The keys that have been read since the faults ended. */
  private readonly verified = new Set<string>();
  private changes = 0;
  private isFinished = false;

  constructor(world: ServiceWorld) {
    this.world = world;
    this.roles = {
      names: {
        createNode: (_, ports) => ({
          start: (done) => {
            const values = new NameServerValues({
              disk: ports.disk,
              directory: "names",
              name: "kvConfig.json",
            });
            for (const key of keys) runSteps(this.use(values, key, ports));
            done();
          },
          stop: (done) => ports.clock.soon(done),
        }),
      },
    };
  }

  start(): void {}

  finish(): void {
    this.isFinished = true;
  }

  waitingFor(): string | undefined {
    const key = keys.find((one) => !this.verified.has(one));
    return key && `the name server does not serve key ${key}`;
  }

  private *use(values: NameServerValues, key: string, ports: MachinePorts): Task<void> {
    const dice = processDice(ports, key);
    const send = (code: number, fields: Fields = {}): Task<RemotingResponse> =>
      wait((done) => {
        const respond = (response: RemotingResponse): void =>
          ports.clock.soon(() => done(undefined, response));
        const reply = Object.assign(respond, { guard: (run) => run } as Pick<Reply, "guard">) as Reply;
        values.handle({ code, fields: { namespace: "n", key, ...fields } }, reply);
      });
    while (!this.verified.has(key)) {
      const { isFinished } = this;
      const before = this.possible.get(key) ?? [];
      const read = yield* send(requests.getValue);
      if (read.code === undefined || read.code === responseCodes.notFound) {
        this.checkRead(key, read.fields?.["value"], before);
        if (isFinished) return void this.verified.add(key);
      }
      yield* pause(ports.clock, dice.below(300 * millisecond));
      const value = dice.oneIn(4) ? undefined : `value ${++this.changes}`;
      this.possible.set(key, [...before, value]);
      const response = yield* value === undefined
        ? send(requests.deleteValue)
        : send(requests.putValue, { value });
      const isAcknowledged = response.code === undefined;
      if (isAcknowledged) this.acked += 1;
      if (!isOutcomeUnknown(response)) this.possible.set(key, isAcknowledged ? [value] : before);
    }
  }

  private checkRead(key: string, value: string | undefined, possible: readonly (string | undefined)[]): void {
    if (possible.includes(value)) return;
    const message = `key ${key} has ${value ?? "no value"}; expected ${possible.map((one) => one ?? "no value").join(" or ")}`;
    this.world.fail({ checker: "values-are-durable", kind: "safety", message, explanation: "", about: [] });
  }
}

export const storedValues: CreateService = (world) => new StoredValues(world);
