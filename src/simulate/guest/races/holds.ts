/** Stops a side at a point. */
import type { StreamEnd } from "../net/interceptor.ts";
import type { Context } from "./context.ts";
import type { Point, StepName } from "./points.ts";
import type { Call, Side, Step } from "./steps.ts";

/** It gets the function that ends the hold, once that has begun. */
export interface Hold {
  release?: () => void;
}

export function holdAt(context: Context, point: Exclude<Point, { holds: "nothing" }>): Hold {
  const { gate, run, log } = context;
  const hold: Hold = {};
  const holdsIf = (isDue: boolean, release: () => void): boolean => {
    if (!isDue || hold.release !== undefined) return false;
    hold.release = release;
    return true;
  };
  const event = (): Step["event"] | undefined => stepNamed(log.work, point.side, point.after)?.event;
  const carriesReply = ({ host, localPort, peer }: StreamEnd, sent = event()): boolean =>
    sent?.host === host &&
    sent.to === peer &&
    (sent.kind === "http" ||
      (sent.end !== undefined && run.timeline.connectionAt(host, localPort, peer) === sent.connection));
  const isCommitOf = (connection: string, sent = event()): boolean =>
    sent?.kind === "statement" && sent.connection === connection;
  if (point.holds === "next")
    gate.rules = {
      holdsCall: (call, release) => holdsIf(isNext(call, log.work, point.side, point.next), release),
    };
  else if (point.holds === "reply")
    gate.rules = { holdsRead: (end, _, release) => holdsIf(carriesReply(end), release) };
  else gate.rules = { holdsCommit: (connection, release) => holdsIf(isCommitOf(connection), release) };
  return hold;
}

export function stepNamed(steps: readonly Step[], side: Side, { shape, nth }: StepName): Step | undefined {
  return steps.filter((step) => step.by === side && step.shape === shape)[nth];
}

/** Whether a call is the named step of the only side that is running. */
export function isNext(call: Call, steps: readonly Step[], side: Side, { shape, nth }: StepName): boolean {
  if (call.shape !== shape) return false;
  const own = steps.filter(({ by }) => by === side);
  // A worker that has found nothing commits too.
  const previous = own.findLast(({ connection }) => connection === call.connection);
  const isOwn = call.control === undefined || (previous !== undefined && previous.control === undefined);
  return isOwn && own.filter((step) => step.shape === shape).length === nth;
}
