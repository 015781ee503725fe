import { retry } from "#harness/processes";
import type { BrokerGroup } from "#harness/servers/broker-group";
import type { Workers } from "./workers.ts";

/** The brokers that the rounds kill, in turn. */
const victims = ["leader", "all", "follower", "leader"] as const;

/** Kills a worker and some brokers in each round, and starts them again. */
export class Kills {
  readonly counts = { workers: 0, brokers: 0 };
  private readonly brokers: BrokerGroup;
  private readonly workers: Pick<Workers<unknown>, "killAndRestart">;

  constructor(brokers: BrokerGroup, workers: Kills["workers"]) {
    this.brokers = brokers;
    this.workers = workers;
  }

  async strike(round: number): Promise<void> {
    const { brokers, workers, counts } = this;
    const exited = brokers.brokers.find(({ isRunning }) => !isRunning);
    if (exited !== undefined) throw exited.exitError();
    const leader = await retry("waiting for a leader", () => brokers.leader());
    const follower = brokers.brokers.filter((broker) => broker !== leader).slice(0, 1);
    const kind = victims[round % victims.length] ?? "leader";
    const killed = { leader: [leader], follower, all: brokers.brokers }[kind];
    counts.workers += 1;
    counts.brokers += killed.length;
    await Promise.all([
      workers.killAndRestart(round),
      ...killed.map((broker) => broker.kill().then(() => broker.start())),
    ]);
  }
}
