import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { missingJava } from "#harness/java";
import { compiledProgram, ownVersion } from "#harness/project";
import { Processes } from "#harness/servers/processes";
import { startDlogLocal } from "#harness/servers/stream-cluster";
import { StreamClient } from "#prod/clients/streams/stream-client";
import { drive, type LoadTarget } from "../compare/drive.ts";
import type { Load, System } from "../compare/system.ts";
import { ApacheBookKeeper } from "../peers/bookkeeper.ts";

type Sender = (client: StreamClient, names: readonly string[]) => Promise<LoadTarget["send"]>;

/** The streams of `dlog local`. Each has one record when `sender` is called. */
function localStreams(streams: number, sender: Sender): System {
  const start: System["start"] = async (directory) => {
    const local = await startDlogLocal(new Processes(directory));
    const client = new StreamClient({ namespace: local.namespace });
    const stop = async (): Promise<void> => {
      await client.close();
      await local.stop();
    };
    try {
      const names = Array.from({ length: streams }, (_, at) => `bench-${at}`);
      await Promise.all(names.map((name) => client.create(name)));
      await Promise.all(names.map((name) => client.append(name, "first")));
      const pids = [...local.pids("metadata"), ...local.pids("bookie"), ...local.pids("write proxy")];
      const target = { pids, send: await sender(client, names) };
      return { version: ownVersion, drive: (load, seconds) => drive(target, load, seconds), stop };
    } catch (error) {
      await stop();
      throw error;
    }
  };
  return { name: "quorumlog", note: "after a majority has synced it", start };
}

export function quorumlogStreams(streams: number): System {
  return localStreams(
    streams,
    async (client, names) => (data, worker) => client.append(names[worker % streams] ?? "", data),
  );
}

/** The pause ensures that the stream is idle and the reader is waiting when a record is written. */
export const tailLoad: Load = { operation: "write to reader", bytes: 1_024, inFlight: 1, pauseMs: 25 };

/** An operation lasts from the append call until it is acknowledged and a reader has received the record. */
export const quorumlogTail: System = localStreams(1, async (client, [name = ""]) => {
  const reader = client.read(name);
  let next = reader.next();
  const receive = async (): Promise<void> => {
    if ((await next).done) throw new Error("the reader ended");
    next = reader.next();
    // Closing the client fails the last read, which has no caller.
    next.catch(() => undefined);
  };
  await receive();
  return (data) => Promise.all([client.append(name, data), receive()]);
});

/** Apache DistributedLog's library on Apache ZooKeeper and BookKeeper. It writes directly, without a proxy. */
export function apacheStreams(streams: number): System {
  const start: System["start"] = async (directory) => {
    const cluster = await ApacheBookKeeper.start(directory);
    const namespace = `distributedlog://${cluster.servers}/bench`;
    const bind = ["admin", "bind", "-c", "-f", "-l", "/ledgers", "-s", cluster.servers, namespace];
    try {
      await promisify(execFile)(process.execPath, [compiledProgram("dlog"), ...bind]);
    } catch (error) {
      await cluster.stop();
      throw error;
    }
    return cluster.startClient(["StreamLoad", namespace, `${streams}`]);
  };
  const note = "after a majority has synced it; there is no proxy";
  return { name: "DistributedLog", note, warmUp: "jvm", missing: missingJava, start };
}
