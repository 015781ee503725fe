import { fork } from "node:child_process";
import { once } from "node:events";
import { startBrokerGroup } from "#harness/servers/broker-group";
import { brokerProxy } from "#harness/servers/roles";
import { closing, each, type Group, newName, type Prepare, patientElections, timeoutMs } from "./case.ts";
import type { ProxyRequest } from "./proxy-client.ts";

/** Apache's client for Node.js, through the gRPC proxy. */
export const proxy: Group = async (build) => {
  const { processes, clients } = build;
  const { nameServer } = await startBrokerGroup(processes, patientElections);
  const { address } = await (await brokerProxy(processes, nameServer)).start();
  const queues = closing(build, new clients.QueueClient({ nameServers: nameServer, timeoutMs }));
  // That client writes a log into the home directory, and throws when its proxy exits, even after its shutdown.
  const child = fork(new URL("proxy-client.js", import.meta.url), [address], {
    env: { ...process.env, HOME: processes.directory },
  });
  build.clientPids.push(child.pid as number);
  const exit = once(child, "exit");
  processes.onStop(() => {
    child.kill("SIGKILL");
    return exit;
  });
  const ask = async (request: ProxyRequest): Promise<void> => {
    child.send(request);
    const isDone = await Promise.race([once(child, "message").then(() => true), exit.then(() => false)]);
    if (!isDone) throw new Error("Apache's client has failed");
  };
  const sending =
    (inFlight: number): Prepare =>
    async (count) => {
      const topic = newName();
      await queues.create(topic);
      await ask({ kind: "send", topic, count: 1, inFlight });
      return () => ask({ kind: "send", topic, count, inFlight });
    };
  const receiving: Prepare = async (count) => {
    const topic = newName();
    await queues.create(topic);
    await each(count, 256, () => queues.send(topic, "A".repeat(1_024)));
    return () => ask({ kind: "receive", topic, count });
  };
  return {
    "send, 1 in flight": { count: 50, prepare: sending(1) },
    "send, 64 in flight": { count: 300, prepare: sending(64) },
    "receive 32 and acknowledge each": { count: 300, prepare: receiving },
  };
};
