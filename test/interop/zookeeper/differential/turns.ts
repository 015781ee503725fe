import * as fc from "fast-check";
import type { Action, Turn } from "./player.ts";
import { auths, hidesZnode, type Manner, restoringNothing, watchingOn, watchingOnce } from "./requests.ts";

function actionsOf({ requests, restored }: Manner): fc.Arbitrary<Action> {
  const lost = fc.constantFrom("break" as const, "break" as const, "take over" as const);
  return fc.oneof(
    { weight: 30, arbitrary: requests.map((request) => ({ kind: "ask" as const, request })) },
    { weight: 2, arbitrary: auths.map((request) => ({ kind: "ask" as const, request })) },
    { weight: 2, arbitrary: fc.tuple(lost, restored).map(([kind, request]) => ({ kind, request })) },
    { weight: 1, arbitrary: fc.constant({ kind: "close" as const }) },
  );
}

function turnsOf(client: fc.Arbitrary<number>, manner: Manner): fc.Arbitrary<Turn> {
  const actions = fc.array(actionsOf(manner), { minLength: 1, maxLength: 6, size: "max" });
  return fc.record({ client, actions });
}

function textOf(action: Action): string {
  if (action.kind === "close") return "close the session";
  return action.kind === "ask"
    ? action.request.text
    : `${action.kind} the connection; then ${action.request.text}`;
}

function turnText({ client, actions: all }: Turn): string {
  return all.map((action) => `\n  client ${client}: ${textOf(action)}`).join("");
}

/** The client whose watches are persistent. */
const lasting = 2;

/**
 * ZooKeeper 3.9.3 restores and checks one-time watches whatever the ACL, and we do not. So a sequence either hides no
 * znode, or does neither.
 */
function comparable(turn: Turn, hides: boolean): Turn {
  const actions = turn.actions.flatMap((action): Action[] => {
    if (action.kind === "close") return [action];
    if (!hides) return hidesZnode(action.request) ? [] : [action];
    if (turn.client === lasting) return [action];
    if (action.kind !== "ask") return [{ ...action, request: restoringNothing }];
    return ["checkWatches", "removeWatches"].includes(action.request.operation) ? [] : [action];
  });
  return { ...turn, actions };
}

const anyTurn = fc.oneof(
  { weight: 2, arbitrary: turnsOf(fc.nat(1), watchingOnce) },
  { weight: 1, arbitrary: turnsOf(fc.constant(lasting), watchingOn) },
);

/** A sequence of what three clients do, one after the other. A report shows it line by line. */
export const turns: fc.Arbitrary<Turn[]> = fc
  .tuple(fc.array(anyTurn, { minLength: 1, maxLength: 10, size: "max" }), fc.boolean())
  .map(([all, hides]) =>
    all
      .map((one) => comparable(one, hides))
      .map((turn) => ({ ...turn, [fc.toStringMethod]: () => turnText(turn) })),
  );
