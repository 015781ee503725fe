import type { Options } from "../compare/command.ts";
import { isOurs, type Session } from "../compare/session.ts";
import type { Row } from "./rows.ts";

export async function measureRows(session: Session, options: Options, wanted: readonly Row[]): Promise<void> {
  // All systems are created first, so that an invalid option is reported before any measurement.
  const comparisons = [...new Set(wanted.map(({ work }) => work))].map((work) => {
    const own = wanted.filter((row) => row.work === work);
    const sides = [...own.map(({ ours }) => ours), ...own.flatMap(({ peer }) => peer ?? [])];
    const systems = [...new Map(sides.map((side) => [side.name, side])).values()]
      .filter((side) => isOurs(side) || !options.flag("alone"))
      .flatMap((side) => side.system(options) ?? []);
    const loads = [...new Set(own.flatMap(({ inFlight }) => inFlight))].map((inFlight) => ({
      ...work.load,
      operation: work.operation,
      bytes: 1_024,
      inFlight,
    }));
    return { work, systems, loads };
  });
  for (const { work, systems, loads } of comparisons) {
    const cells = await session.compare(systems, loads);
    if (!work.isRead) session.checkSynced(cells);
  }
}
