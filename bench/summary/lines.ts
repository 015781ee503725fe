import type { Cell } from "../compare/cell.ts";
import type { Row } from "./rows.ts";

/** One line of the summary. */
export interface Line {
  readonly row: Row;
  readonly inFlight: number;
  readonly ours: Cell;
  readonly theirs: Cell | undefined;
  /** quorumlog's rate divided by the peer's. */
  readonly ratio: number | undefined;
}

/** The lines for which quorumlog was measured. */
export function linesOf(wanted: readonly Row[], cells: readonly Cell[]): Line[] {
  return wanted.flatMap((row) =>
    row.inFlight.flatMap((inFlight): Line[] => {
      const [ours, theirs] = [row.ours, row.peer].map((side) =>
        cells.find(
          (cell) =>
            cell.name === side?.name && cell.operation === row.work.operation && cell.inFlight === inFlight,
        ),
      );
      if (ours === undefined) return [];
      return [{ row, inFlight, ours, theirs, ratio: theirs && ours.perSecond / theirs.perSecond }];
    }),
  );
}
