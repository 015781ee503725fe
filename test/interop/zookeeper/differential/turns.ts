import * as fc from "fast-check";
import type { Action, Turn } from "./player.ts";
import { auths, type Manner, watchingOn, watchingOnce } from "./requests.ts";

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

/** A sequence of what three clients do, one after the other. A report shows it line by line. */
export const turns: fc.Arbitrary<Turn[]> = fc.array(
  fc
    .oneof(
      { weight: 2, arbitrary: turnsOf(fc.nat(1), watchingOnce) },
      { weight: 1, arbitrary: turnsOf(fc.constant(2), watchingOn) },
    )
    .map((turn) => ({ ...turn, [fc.toStringMethod]: () => turnText(turn) })),
  { minLength: 1, maxLength: 10, size: "max" },
);
