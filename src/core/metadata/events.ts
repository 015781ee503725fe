import type { ObjectEvent } from "../io/events.ts";
import type { Change } from "./transaction.ts";

/** A session's id as ZooKeeper prints it. */
export function sessionText(session: bigint): string {
  return `0x${BigInt.asUintN(64, session).toString(16)}`;
}

/** An event about a session. */
export function sessionEvent(
  action: string,
  session: bigint,
  more: Pick<ObjectEvent, "values" | "isHandOver"> = {},
): ObjectEvent {
  return { action, about: [`session ${sessionText(session)}`], ...more };
}

const changeActions = { created: "creates", deleted: "deletes", data: "sets the data of" } as const;

export function changeEvent({ kind, path }: Change, zxid: number): ObjectEvent {
  return { action: changeActions[kind], about: [`znode ${path}`], values: { zxid } };
}
