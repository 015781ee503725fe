import type { Statement } from "../guest/protocol.ts";
import type { Step } from "../steps.ts";

type StatementStep = Step & { readonly event: Statement };

const precedingMax = 3;
const followingMax = 10;

/**
 * The statements that a short report keeps although they resemble others: how the transactions of `mentions` ended,
 * or, without any, the last wait for a lock and what both sides did before it.
 */
export function relatedStatements(steps: readonly Step[], mentions: readonly Step[]): Step[] {
  const statements = steps.filter((step): step is StatementStep => step.kind === "statement");
  const sentOn = (connection: string | undefined, from: number, to?: number): StatementStep[] =>
    statements.slice(from, to).filter(({ event }) => event.connection === connection);
  if (mentions.length > 0) {
    return statements.flatMap((step, i) => {
      if (!mentions.includes(step)) return [];
      const following = sentOn(step.event.connection, i + 1).slice(0, followingMax);
      const boundary = following.find(({ event }) =>
        /^(begin|start|commit|rollback|\(end)/i.test(event.text),
      );
      return boundary === undefined || /^(begin|start)/i.test(boundary.event.text) ? [] : [boundary];
    });
  }
  const last = statements.findLastIndex(({ event }) => event.blockers !== undefined);
  const waiter = statements[last]?.event;
  return [waiter?.connection, waiter?.blockers?.[0]].flatMap((connection) =>
    sentOn(connection, 0, last + 1).slice(-precedingMax),
  );
}
