import { Worker } from "node:worker_threads";
import type { Progress } from "../support/progress.ts";
import type { Decoder } from "./decoder.ts";
import { type FuzzTally, failureOf, newTally } from "./feed.ts";
import { Inputs } from "./inputs.ts";
import type { FuzzJob } from "./worker.ts";

/** An input that takes longer counts as a hang. A busy machine can delay any input for seconds. */
const hangMs = 20_000;
const pollMs = 100;

/** Fuzzes a decoder in a worker thread, which is terminated if an input hangs or the user interrupts. */
export async function feedWatched(
  decoder: Decoder,
  order: Omit<FuzzJob, "decoder" | "done">,
  progress: Progress,
): Promise<FuzzTally> {
  const done = new Int32Array(new SharedArrayBuffer(4));
  done[0] = order.from;
  const workerData: FuzzJob = { ...order, decoder: decoder.name, done };
  const worker = new Worker(new URL("./worker.js", import.meta.url), { workerData });
  let result: FuzzTally | Error | undefined;
  worker.on("message", (tally: FuzzTally) => {
    result = tally;
  });
  worker.on("error", (error: Error) => {
    result ??= error;
  });
  worker.on("exit", () => {
    result ??= new Error("the thread exited without a result");
  });
  try {
    let seen = order.from;
    for (let seenAt = performance.now(); result === undefined;) {
      await new Promise((resolve) => setTimeout(resolve, pollMs));
      const now = Atomics.load(done, 0);
      if (now !== seen) [seen, seenAt] = [now, performance.now()];
      progress.step(now - order.from);
      await progress.yieldToEventLoop();
      if (performance.now() - seenAt > hangMs) return await broken(decoder, order, seen, "hangs");
    }
    if (result instanceof Error)
      return await broken(decoder, order, seen, `ended its thread: ${result.message}`);
    return result;
  } finally {
    await worker.terminate();
  }
}

async function broken(
  decoder: Decoder,
  { seed, from }: { seed: number; from: number },
  input: number,
  what: string,
): Promise<FuzzTally> {
  const inputs = await Inputs.of(decoder, seed);
  const tally = newTally(decoder.name);
  tally.inputs = input - from;
  tally.failures.push(failureOf(decoder, { seed, input }, inputs.at(input), what));
  return tally;
}
