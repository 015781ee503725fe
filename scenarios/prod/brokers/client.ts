import assert from "node:assert/strict";
import { setTimeout as pause } from "node:timers/promises";
import type { Simulation } from "#simulate/simulate";
import { brokers, nameServers } from "./cluster.ts";
import { runDepartures } from "./departures/workload.ts";
import { startProducer, startPushConsumer, startSimpleConsumer } from "./grpc.ts";
import { type Group, type History, type Send, unconsumed } from "./history.ts";
import { Remoting } from "./remoting.ts";

type Message = Pick<Send, "messageGroup" | "dueAt" | "decision">;
/** Sends one message, and records the outcome. */
type Producer = () => Promise<Send>;

/** How soon after the faults every producer must succeed again. */
const recoveryMsMax = 20_000;
/** A message whose delivery to a push consumer is lost stays invisible for 60 s. */
const drainMsMax = 100_000;
const retryMs = 200;

async function retried<T>(attempt: () => Promise<T>): Promise<T> {
  for (; ; await pause(retryMs))
    try {
      return await attempt();
    } catch {}
}

async function repeat(step: () => Promise<void>, intervalMs: number): Promise<never> {
  for (; ; await pause(intervalMs)) await retried(step);
}

function producerOf(
  { sends }: History,
  name: string,
  transmit: (send: Send) => Promise<void>,
  next: () => Message = () => ({}),
): Producer {
  let count = 0;
  return async () => {
    const send: Send = { body: `${name} ${++count}`, startedAt: Date.now(), outcome: "unknown", ...next() };
    sends.push(send);
    try {
      await transmit(send);
      send.outcome = "acknowledged";
    } catch (error) {
      send.error = String(error);
      console.log(`"${send.body}" is ${send.outcome}: ${send.error}`);
    }
    return send;
  };
}

/** Sends during the faults, and then until a send succeeds. */
async function produce(sim: Simulation, producer: Producer): Promise<void> {
  for (; sim.faulty; await pause(Math.random() * 800)) await producer();
  for (const deadline = Date.now() + recoveryMsMax; ; await pause(retryMs)) {
    const { outcome, body, error } = await producer();
    if (outcome === "acknowledged") return;
    assert(Date.now() < deadline, `"${body}" failed ${recoveryMsMax} ms after the faults: ${error}`);
  }
}

/** The proxy must keep working while name servers are down, unreachable, or cut off from the brokers. */
async function loseNameServers(sim: Simulation, producer: Producer): Promise<void> {
  const lost = nameServers.slice(0, 1 + Math.floor(Math.random() * nameServers.length));
  const partition = sim.partition(lost, Math.random() < 0.5 ? undefined : brokers);
  if (Math.random() < 0.5) for (const name of lost) await sim.restart(name);
  for (const until = Date.now() + 6_000; Date.now() < until; await pause(500)) {
    const { outcome, body, error } = await producer();
    assert(outcome === "acknowledged", `"${body}" failed while only ${lost.join(" and ")} failed: ${error}`);
  }
  partition.heal();
}

export default async function client(sim: Simulation): Promise<History> {
  // To limit the cost of a run, a third of the seeds have a push consumer, a third lose the name servers, and a
  // third have consumers that leave.
  const groups: readonly Group[] = sim.seed % 3 === 0 ? ["simple", "pull", "push"] : ["simple", "pull"];
  const history: History = { groups, sends: [], deliveries: [] };
  const remoting = new Remoting();
  await retried(() => remoting.createTopic());
  void repeat(() => remoting.pull(history), 1_000);
  for (let n = 0; n < 2; n++)
    void retried(() => startSimpleConsumer(history)).then((step) => repeat(step, 50));
  if (groups.includes("push")) void retried(() => startPushConsumer(history));
  const direct = produce(
    sim,
    producerOf(history, "remoting", (send) => remoting.send(send)),
  );
  const grpc = await retried(startProducer);
  const normal = producerOf(history, "normal", grpc);
  const others = [
    producerOf(history, "ordered", grpc, () => ({ messageGroup: "account" })),
    producerOf(history, "transactional", grpc, () => ({
      decision: Math.random() < 0.6 ? "commit" : "rollback",
    })),
    producerOf(history, "delayed", grpc, () => ({ dueAt: Date.now() + Math.ceil(Math.random() * 3_000) })),
  ];
  await Promise.all([direct, ...[normal, ...others].map((producer) => produce(sim, producer))]);
  if (sim.seed % 3 === 1) await loseNameServers(sim, normal);
  const isDrained = (): boolean => groups.every((group) => unconsumed(history, group).length === 0);
  for (const deadline = Date.now() + drainMsMax; !isDrained() && Date.now() < deadline;) await pause(500);
  if (sim.seed % 3 === 2) history.probes = await runDepartures(2);
  return history;
}
