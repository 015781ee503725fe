import { second } from "../../../../core/base/units.ts";
import { codes } from "../model/codes.ts";
import type { Frame } from "../model/frames.ts";
import { mismatch } from "../model/responses.ts";
import type { MonitorContext } from "./context.ts";
import type { Expectation, Pending } from "./link.ts";

/**
 * Allows what a change of leader adds to a pull: a leader may name itself by its follower id, and another broker may
 * hold the pull and then send its consumer elsewhere, at the same offset.
 */
export function withRedirects(
  context: MonitorContext,
  { fields }: Frame,
  { followerId, isServed }: { readonly followerId: number; readonly isServed: boolean },
  usual: Expectation,
): Pending {
  const pending: Pending =
    "check" in usual ? usual : { check: (response) => mismatch(response, usual), mayWait: () => false };
  const stepDowns = context.stepDowns();
  const isDiverted = (): boolean =>
    fields["subVersion"] !== undefined && (!isServed || context.stepDowns() > stepDowns);
  let ticksLeft = context.ticksFor(2 * second);
  return {
    abandoned: () => pending.abandoned?.(),
    mayWait: () => pending.mayWait() || (isDiverted() && ticksLeft-- > 0),
    check: (response, isLate) => {
      const { suggestWhichBrokerId: id, nextBeginOffset } = response.fields;
      if (isDiverted() && response.code === codes.pullAgain && nextBeginOffset === fields["queueOffset"])
        return void pending.abandoned?.();
      const isOwn = id === String(followerId);
      const asLeader = { ...response, fields: { ...response.fields, suggestWhichBrokerId: "0" } };
      return pending.check(isOwn ? asLeader : response, isLate);
    },
  };
}
