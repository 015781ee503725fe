/** Which bookies of an ensemble store which entries. */
export interface Quorums {
  readonly ensembleSize: number;
  readonly writeQuorumSize: number;
  readonly ackQuorumSize: number;
}

/**
 * The bookies that store an entry, as indexes into the ensemble: entryId % ensembleSize and the next ones, wrapping.
 * Source: BookKeeper protocol, "Write quorums".
 */
export function writeSet({ ensembleSize, writeQuorumSize }: Quorums, entryId: number): readonly number[] {
  const set: number[] = [];
  for (let i = 0; i < writeQuorumSize; i++) set.push((entryId + i) % ensembleSize);
  return set;
}

/** @returns the bookie's position in the entry's write set; -1 if it does not store the entry. */
export function positionInWriteSet(
  { ensembleSize, writeQuorumSize }: Quorums,
  entryId: number,
  index: number,
): number {
  const position = (index - (entryId % ensembleSize) + ensembleSize) % ensembleSize;
  return position < writeQuorumSize ? position : -1;
}

/**
 * Whether the bookies in `responded` intersect every ack quorum, that is, every write set has fewer than an
 * ack quorum of other bookies. Once these bookies are fenced, the writer cannot get another append
 * acknowledged, and every acknowledged entry is on at least one of them.
 * @param responded one flag per bookie of the ensemble.
 */
export function coversAckQuorums(quorums: Quorums, responded: readonly boolean[]): boolean {
  const { ensembleSize, ackQuorumSize } = quorums;
  for (let first = 0; first < ensembleSize; first++) {
    const others = writeSet(quorums, first).filter((index) => responded[index] !== true);
    if (others.length >= ackQuorumSize) return false;
  }
  return true;
}

/** This many "no such entry" responses from an entry's write set prove that no ack quorum stored it. */
export function denialsToProveAbsence({ writeQuorumSize, ackQuorumSize }: Quorums): number {
  return writeQuorumSize - ackQuorumSize + 1;
}
