import { parentPort, workerData } from "node:worker_threads";
import { allDecoders } from "./decoders.ts";
import { feed, newTally } from "./feed.ts";
import { Inputs } from "./inputs.ts";

/** The parameters of the worker thread. */
export interface FuzzJob {
  readonly decoder: string;
  readonly seed: number;
  readonly from: number;
  readonly to: number;
  readonly folder: string;
  /**
   * One shared counter of completed inputs. It is updated after each input, so it identifies one that hangs.
   */
  readonly done: Int32Array;
}

const order = workerData as FuzzJob;
const decoder = allDecoders(order.folder).find(({ name }) => name === order.decoder);
if (decoder === undefined) throw new Error(`no decoder ${order.decoder}`);
const tally = newTally(decoder.name);
const inputs = await Inputs.of(decoder, order.seed);
for (const next of feed(inputs, order, tally)) Atomics.store(order.done, 0, next);
parentPort?.postMessage(tally);
