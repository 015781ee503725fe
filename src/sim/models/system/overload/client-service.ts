import { QuorumlogError } from "../../../../core/base/errors.ts";
import { runSteps, type Task } from "../../../../core/base/task.ts";
import { kibibyte, type Micros, millisecond, second } from "../../../../core/base/units.ts";
import { pause } from "../../../../core/io/pause.ts";
import { type Dice, worldDice } from "../../../engine/dice.ts";
import type { ClientHost } from "../../../engine/scenario.ts";
import type { ServiceWorld, SimService } from "../../../engine/service.ts";
import { storedWritesFlaw } from "./checkers/stored-writes.ts";
import { isAcknowledged, LoadClient, type Write } from "./load-client.ts";
import type { CreateLoadedService, LoadedService } from "./loaded-service.ts";

const burstWrites = 100;
/** The thinnest link carries a few copies of the largest burst in this time. */
const patientTimeout: Micros = 600 * second;

/**
 * Applications that write in bursts and read everything back, on healthy servers with production's limits. Only their
 * own conditions are bad, so a write fails only if its caller is impatient, and a read never does.
 */
export class ClientService implements SimService {
  readonly roles: SimService["roles"];
  readonly restWithin: Micros = 3 * patientTimeout;
  private readonly world: ServiceWorld;
  private readonly service: LoadedService;
  private readonly clients: LoadClient[] = [];
  private isFinished = false;
  private activity: string | undefined = "the clients write";

  constructor(world: ServiceWorld, create: CreateLoadedService) {
    this.world = world;
    const options = { needsSnapshots: false, hasFaults: false, isShared: false, connectsLazily: true };
    this.service = create(world, options);
    this.roles = this.service.roles;
  }

  get acked(): number {
    return this.clients.flatMap(({ writes }) => writes).filter(isAcknowledged).length;
  }

  start(): void {
    runSteps(this.run());
  }

  private *run(): Task<void> {
    const { world, service } = this;
    let host = world.client();
    const dice = worldDice(world, host.name);
    let client: LoadClient | undefined;
    for (let round = 0; round < 2 || !this.isFinished; round++) {
      yield* pause(host.clock, 3 * second);
      if (client !== undefined && world.hasFreshClients) host = world.client();
      if (client?.id !== host.client) {
        client = new LoadClient(world, host, yield* service.connect(host));
        this.clients.push(client);
      }
      yield* this.burst(host, client, dice, world.hasLargePayloads && round === 1);
    }
    this.activity = "the writes are read back";
    try {
      const flaw = storedWritesFlaw(this.clients, yield* service.readBack(world.client()));
      if (flaw !== undefined) world.fail(flaw);
    } catch (error) {
      if (!(error instanceof QuorumlogError)) throw error;
      this.fail(`a read fails while its link is working: ${error.message}`);
    }
    this.activity = undefined;
  }

  private *burst(host: ClientHost, client: LoadClient, dice: Dice, isLarge: boolean): Task<void> {
    const patient: Write[] = [];
    const largest = isLarge ? dice.below(burstWrites) : -1;
    let pending = burstWrites;
    for (let number = 0; number < burstWrites; number++) {
      const usual = isLarge && number % 10 === 9 ? 96 * kibibyte : 32 + dice.below(2 * kibibyte);
      const isPatient = number === largest || dice.below(4) > 0;
      const write = client.write(
        number === largest ? this.service.bodyBytesMax : usual,
        isPatient ? patientTimeout : millisecond + dice.below(2 * second),
        () => {
          pending -= 1;
          if (number % 10 === 0) host.process.conditions?.runHandler();
        },
      );
      if (isPatient) patient.push(write);
      if (number > burstWrites / 2) yield* pause(host.clock, dice.below(2 * millisecond));
    }
    while (pending > 0) yield* pause(host.clock, 100 * millisecond);
    const failed = patient.find((write) => !isAcknowledged(write));
    if (failed !== undefined)
      this.fail(
        `write ${failed.sequence} of ${host.name}, of ${failed.bytes} bytes, ends with ${failed.outcome?.code} while its link is working`,
      );
  }

  private fail(message: string): void {
    this.world.fail({ checker: "calls-make-progress", kind: "safety", message, explanation: "" });
  }

  finish(): void {
    this.isFinished = true;
  }

  waitingFor(): string | undefined {
    return this.activity;
  }
}
