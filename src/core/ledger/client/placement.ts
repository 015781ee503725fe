import type { BookieId } from "../metadata/ledger-metadata.ts";
import { type Quorums, writeSet } from "./schedule.ts";

export interface Placement {
  readonly count: number;
  /** Bookies of the same ensemble that are already chosen. */
  readonly beside: readonly BookieId[];
  readonly isSuspect: (id: BookieId) => boolean;
  /** Where the bookie is registered, if that is known. Its id need not be an address. */
  readonly addressOf: (id: BookieId) => string | undefined;
  /** Returns a random integer in [0, 2^32). */
  readonly nextRandom: () => number;
}

/**
 * @returns `count` random candidates. Healthy bookies on distinct hosts come first, and recently failed ones
 * last.
 */
export function chooseBookies(
  candidates: readonly BookieId[],
  { count, beside, isSuspect, addressOf, nextRandom }: Placement,
): readonly BookieId[] {
  const hostOf = (id: BookieId): string => withoutPort(addressOf(id) ?? id);
  const left = [...candidates];
  const chosen: BookieId[] = [];
  const hosts = new Set(beside.map(hostOf));
  while (chosen.length < count) {
    const cost = (id: BookieId): number => (isSuspect(id) ? 2 : 0) + (hosts.has(hostOf(id)) ? 1 : 0);
    const costs = left.map(cost);
    const least = Math.min(...costs);
    const best = left.filter((_, at) => costs[at] === least);
    const next = best[nextRandom() % best.length] as BookieId;
    left.splice(left.indexOf(next), 1);
    hosts.add(hostOf(next));
    chosen.push(next);
  }
  return chosen;
}

/** Whether every write set has an ack quorum of usable bookies. @param isUsable by ensemble index. */
export function hasAckQuorums(quorums: Quorums, isUsable: readonly boolean[]): boolean {
  return isUsable.every(
    (_, first) => writeSet(quorums, first).filter((index) => isUsable[index]).length >= quorums.ackQuorumSize,
  );
}

/**
 * Orders an ensemble so that the absent bookies are evenly spaced, which puts the fewest into any write set.
 * @returns undefined if some entries could still not reach an ack quorum.
 */
export function arrangeEnsemble(
  quorums: Quorums,
  present: readonly BookieId[],
  absent: readonly BookieId[],
): readonly BookieId[] | undefined {
  const ensemble = [...present];
  for (const [at, id] of absent.entries())
    ensemble.splice(Math.floor((at * quorums.ensembleSize) / absent.length), 0, id);
  const isPresent = ensemble.map((id) => !absent.includes(id));
  return hasAckQuorums(quorums, isPresent) ? ensemble : undefined;
}

function withoutPort(address: string): string {
  return address.replace(/:\d+$/, "").toLowerCase();
}
