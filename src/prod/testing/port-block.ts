import { randomInt } from "node:crypto";
import { LogError } from "../../core/base/errors.ts";
import { isFree, occupy } from "../servers/one-machine/ports.ts";

/** Below the ports that Linux, macOS and Windows assign to connections, and below the brokers' default ports. */
const [portMin, portMax] = [28_000, 30_879] as const;
/** Enough for every service with three nodes. */
const blockSize = 30;
const blockCount = (portMax + 1 - portMin) / blockSize;

export interface PortBlock {
  /** Returns another port at each call. */
  take(): number;
  release(): Promise<void>;
}

/**
 * Reserves consecutive ports against all other clusters on this machine, by listening on the first of them. Port 0
 * would not do: members must know each other's ports in advance, and a stopped server must keep its own.
 * @throws LogError unavailable.
 */
export async function reservePorts(): Promise<PortBlock> {
  const offset = randomInt(blockCount);
  for (let tried = 0; tried < blockCount; tried += 1) {
    const first = portMin + ((offset + tried) % blockCount) * blockSize;
    const release = await occupy(first);
    if (release === undefined) continue;
    const others = Array.from({ length: blockSize - 1 }, (_, at) => first + 1 + at);
    let last = first;
    if ((await Promise.all(others.map(isFree))).every(Boolean)) return { take: () => ++last, release };
    await release();
  }
  throw new LogError(
    "unavailable",
    `no ${blockSize} consecutive ports are free from ${portMin} to ${portMax}. Close each cluster after its test.`,
  );
}
