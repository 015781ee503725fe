import { groupId } from "../../../../core/base/brand.ts";
import { LogError } from "../../../../core/base/errors.ts";
import { runSteps, type Task, wait } from "../../../../core/base/task.ts";
import { millisecond, second } from "../../../../core/base/units.ts";
import { utf8 } from "../../../../core/base/utf8.ts";
import { Client } from "../../../../core/client/client.ts";
import { clientConfig } from "../../../../core/client/client-config.ts";
import type { LogEntry } from "../../../../core/commitlog/protocol.ts";
import { pause } from "../../../../core/io/pause.ts";
import { worldDice } from "../../../engine/dice.ts";
import type { ClientHost } from "../../../engine/scenario.ts";
import type { ServiceWorld } from "../../../engine/service.ts";
import { coreNode } from "../../log/core-node.ts";
import { RestoredGroup } from "./restored-group.ts";
import { type RestoredService, Written } from "./written.ts";

const group = groupId("restored");
const lastText = "the last entry";

/** A log node with a writer, and tails that save their positions with the cluster id or with the term. */
export class RestoredLog implements RestoredService {
  readonly group: RestoredGroup;
  private readonly world: ServiceWorld;
  private readonly written: Written;

  constructor(world: ServiceWorld) {
    this.world = world;
    this.group = new RestoredGroup(world, {
      service: "log",
      group,
      createServer: (spec, ports) => {
        const node = coreNode(spec, ports);
        return {
          group: () => node.groups.get(group),
          start: (done) => node.start(done),
          stop: (done) => node.stop(done),
        };
      },
    });
    this.written = new Written(this.group);
  }

  get acked(): number {
    return this.written.acked;
  }

  start(isOver: () => boolean): void {
    runSteps(this.append(this.world.client(), isOver));
    runSteps(this.follow(this.world.client()));
    runSteps(this.resume(this.world.client()));
  }

  private connect(host: ClientHost, cluster = ""): Client {
    const config = { group, peers: this.world.machines["log"] ?? [], name: host.name, cluster };
    return new Client(clientConfig(config), host, { drained: () => undefined });
  }

  private *append(host: ClientHost, isOver: () => boolean): Task<void> {
    const { written } = this;
    const dice = worldDice(this.world, host.name);
    let client = this.connect(host);
    for (let n = 0; !written.isComplete; n++) {
      yield* pause(host.clock, dice.below(200 * millisecond));
      const [text, { generation }] = [isOver() ? lastText : `entry ${n}`, this.group];
      try {
        yield* wait<unknown>((done) => void client.append([utf8(text)], { timeout: second }, done));
        written.acknowledged(text, generation);
        written.isComplete = text === lastText;
      } catch (error) {
        if (!(error instanceof LogError)) throw error;
        client.close(() => undefined);
        client = this.connect(host);
      }
    }
    client.close(() => undefined);
  }

  /** After `wrong-cluster`, it resets its position as the restores have printed. */
  private *follow(host: ClientHost): Task<void> {
    const { group: restored, written } = this;
    const reader = "the tail";
    const received = written.addReader(reader);
    let [after, generation] = [-1, 0];
    while (!received.has(lastText)) {
      yield* pause(host.clock, 100 * millisecond);
      if (restored.cluster === "" || restored.isRestoring) continue;
      after = Math.min(after, ...restored.restores.slice(generation).map(({ last }) => last));
      generation = restored.generation;
      const client = this.connect(host, restored.cluster);
      const failure = yield* wait<Error | undefined>((done) => {
        const tail = client.tail(
          after + 1,
          { resumes: true },
          {
            entries: (entries) => {
              for (const { body } of entries) received.add(new TextDecoder().decode(body));
              after = entries.at(-1)?.index ?? after;
              if (!received.has(lastText)) return;
              tail.close();
              done(undefined, undefined);
            },
            failed: (error) => done(undefined, error),
          },
        );
      });
      client.close(() => undefined);
      if (failure !== undefined && generation === restored.generation)
        restored.fail(`the tail fails without a restore: ${failure.message}`);
    }
    written.caughtUp(reader);
  }

  /** Restarts after every batch, often much later. It learns of a restore only if its position is refused. */
  private *resume(host: ClientHost): Task<void> {
    const { group: restored, written } = this;
    const reader = "the restarting tail";
    const received = written.addReader(reader);
    const dice = worldDice(this.world, host.name);
    let saved: { readonly index: number; readonly term?: number; readonly generation: number } = {
      index: -1,
      generation: 0,
    };
    while (!received.has(lastText)) {
      yield* pause(
        host.clock,
        dice.below(!written.isComplete && dice.oneIn(4) ? 4 * second : 200 * millisecond),
      );
      const [client, { generation }] = [this.connect(host), restored];
      const outcome = yield* wait<LogError | readonly LogEntry[]>((done) => {
        const finish = (result: LogError | readonly LogEntry[]): void => {
          tail.close();
          done(undefined, result);
        };
        const plan = { resumes: true, afterTerm: saved.term };
        const tail = client.tail(saved.index + 1, plan, { entries: finish, failed: finish });
      });
      client.close(() => undefined);
      if (!(outcome instanceof LogError)) {
        for (const { body } of outcome) received.add(new TextDecoder().decode(body));
        saved = { ...(outcome.at(-1) as LogEntry), generation };
      } else if (outcome.code === "index-out-of-range") {
        if (saved.generation === restored.generation)
          restored.fail(`${reader} fails without a restore: ${outcome.message}`);
        saved = { index: -1, generation };
      }
    }
    written.caughtUp(reader);
  }

  waitingFor(): string | undefined {
    return this.written.waitingFor();
  }

  checkEnd(): void {
    this.written.check();
  }
}
