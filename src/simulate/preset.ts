/** The preset `mixed`: the faults that find most bugs of applications, in a mix that varies from seed to seed. */
import type { HostPlan } from "./guest/protocol.ts";

/** @returns those that have something to affect, as the option `faults` would have them. */
export function mixedFaults(
  machines: readonly Pick<HostPlan, "isSpared" | "database">[],
): Record<string, unknown> {
  const exposed = machines.filter(({ isSpared }) => isSpared !== true);
  const hasPostgres = exposed.some(({ database }) => database?.kind === "postgres");
  return {
    duplicateRequest: 0.15,
    ...(exposed.length > 0 && {
      releaseTogether: "1s",
      crashNode: "3s",
      powerLoss: "5s",
      partition: "5s",
      pause: "5s",
    }),
    ...(exposed.some(({ database }) => database === undefined) && { stallRequest: "350ms" }),
    ...(hasPostgres && { "postgres.resetAfterCommit": 0.03 }),
  };
}
