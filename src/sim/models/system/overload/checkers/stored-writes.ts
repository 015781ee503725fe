import type { Violation } from "../../../../engine/checker.ts";
import { isAcknowledged, type LoadClient, type Write } from "../load-client.ts";
import type { Mark } from "../marks.ts";

const nameOf = ({ client, sequence }: Mark): string => `write ${sequence} of client c${client}`;

/**
 * `stored-as-reported`: an acknowledged write is stored, a refused one is not, and none is stored twice.
 * `write-order`: the acknowledged writes of a client are stored in the order of its calls.
 */
export function storedWritesFlaw(
  clients: readonly Pick<LoadClient, "id" | "writes">[],
  stored: readonly Mark[],
): Violation | undefined {
  const flaw = (checker: string, message: string): Violation => ({
    checker,
    kind: "safety",
    message,
    explanation: "",
  });
  for (const { id, writes } of clients) {
    const found = new Set<Write>();
    let last: Write | undefined;
    for (const mark of stored.filter(({ client }) => client === id)) {
      const write = writes[mark.sequence];
      if (write === undefined)
        return flaw("stored-as-reported", `${nameOf(mark)} is stored, but was never made`);
      if (found.has(write)) return flaw("stored-as-reported", `${nameOf(mark)} is stored twice`);
      if (write.outcome?.kind === "refused")
        return flaw(
          "stored-as-reported",
          `${nameOf(mark)} is stored, but was refused with ${write.outcome.code}`,
        );
      found.add(write);
      if (!isAcknowledged(write)) continue;
      if (last !== undefined && last.sequence > write.sequence)
        return flaw("write-order", `${nameOf(write)} is stored after its write ${last.sequence}`);
      last = write;
    }
    const lost = writes.find((write) => isAcknowledged(write) && !found.has(write));
    if (lost !== undefined)
      return flaw("stored-as-reported", `${nameOf(lost)} was acknowledged, but is not stored`);
  }
  return undefined;
}
