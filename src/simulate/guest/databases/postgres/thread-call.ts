import { MessageChannel, type MessagePort, receiveMessageOnPort, Worker } from "node:worker_threads";
import type { Command, Reply } from "./protocol.ts";

export interface ThreadData {
  readonly port: MessagePort;
  /** Counts the replies. */
  readonly replies: Int32Array;
  readonly commandMsMax: number;
}

const commandMsMax = 120_000;
const replies = new Int32Array(new SharedArrayBuffer(4));
const { port1: port, port2 } = new MessageChannel();
const workerData: ThreadData = { port: port2, replies, commandMsMax };
new Worker(new URL("./thread.js", import.meta.url), {
  workerData,
  transferList: [port2],
  execArgv: [],
}).unref();

/** Blocks until `thread.ts` has replied, so no simulated time passes and no other event runs. */
export function callThread(command: Command): Reply {
  const before = Atomics.load(replies, 0);
  port.postMessage(command);
  // The notification of the previous reply may arrive only now.
  while (Atomics.load(replies, 0) === before)
    if (Atomics.wait(replies, 0, before, 2 * commandMsMax) === "timed-out")
      return { type: "failed", message: "The thread that drives PostgreSQL has stopped." };
  return receiveMessageOnPort(port)?.message;
}
