import { runTask, type Task, wait } from "../base/task.ts";
import type { BrokerContext } from "./context.ts";
import { isIncomplete } from "./index/message-index.ts";
import { responseCodes } from "./protocol/codes.ts";
import { type RemotingResponse, type Reply, refuse } from "./protocol/remoting-server.ts";
import type { Messages } from "./raft-log.ts";

/**
 * Runs the part of a request that queries the index. A gap in the index or an exception fails only this
 * request. @param task returns the response, unless it responds itself.
 */
export function respondAfter(
  reply: Reply,
  task: Task<RemotingResponse | undefined>,
  finished?: () => void,
): void {
  runTask(task, (error, response) => {
    reply.guard(() => {
      if (isIncomplete(error)) reply(refuse(responseCodes.systemError, error.message));
      else if (error !== undefined) throw error;
      else if (response !== undefined) reply(response);
    })();
    finished?.();
  });
}

/** `BrokerLog.readFor`, for a task. */
export function readFor(
  { log }: BrokerContext,
  reply: Reply,
  locations: readonly number[],
  bytesMax: number,
): Task<Messages> {
  return wait<Messages>((done) =>
    log.readFor(reply, locations, bytesMax, (messages) => done(undefined, messages)),
  );
}

export const unreadableNow: RemotingResponse = refuse(
  responseCodes.systemError,
  "the messages cannot be read now",
);

/** Whether a message that the log retains could not be read. A response without it would deny that it exists. */
export function hasUnreadable(
  { log, state }: BrokerContext,
  locations: readonly number[],
  messages: Messages,
): boolean {
  // A legacy master's files are deleted only after its messages have expired.
  const isRetained = (location: number): boolean =>
    location >= (log.isLegacy(location) ? state.expired : log.retainedFrom(state.expired));
  return messages.some((message, at) => message === undefined && isRetained(locations[at] as number));
}

/** Reads the message with an id, from its latest copy if its own entry is gone. @returns undefined if both are. */
export function* readById(context: BrokerContext, reply: Reply, id: number): Task<Uint8Array | undefined> {
  const [message] = yield* readFor(context, reply, [id], 1);
  if (message !== undefined) return message;
  const copy = yield* context.index.locate(id, context.log.firstRetained);
  return copy === id ? undefined : (yield* readFor(context, reply, [copy], 1))[0];
}
