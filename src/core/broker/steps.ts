import { runTask, type Task } from "../base/task.ts";
import { isIncomplete } from "./index/message-index.ts";
import { responseCodes } from "./protocol/codes.ts";
import { type RemotingResponse, type Reply, refuse } from "./protocol/remoting-server.ts";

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
