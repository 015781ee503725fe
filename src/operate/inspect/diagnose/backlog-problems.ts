import { mebibyte } from "../../../core/base/units.ts";
import { deadLetterTopicOf } from "../../../core/broker/protocol/codes.ts";
import type { Subscription } from "../../../core/broker/state/deliveries.ts";
import type { Server } from "../snapshot.ts";
import { note, type Problem, warning } from "./problem.ts";
import { bytesText, called, counted } from "./wording.ts";

/** A smaller backlog is reported only if it is the largest on a disk that is short of space. */
const largeBacklogBytes = 256 * mebibyte;

const isDeadLetters = ({ group, topic }: Subscription): boolean => topic === deadLetterTopicOf(group);

/** Such as `3 messages of orders that the group billing has not finished`. */
function described(backlog: Subscription & { readonly messages: number }, has = "has"): string {
  const { group, topic, messages } = backlog;
  if (isDeadLetters(backlog)) return `${counted(messages, "dead letter")} of the group ${group}`;
  const whose =
    group === "" ? `, which ${has} no consumer group` : ` that the group ${group} ${has} not finished`;
  return `${counted(messages, "message")} of ${topic}${whose}`;
}

function howToFinish(backlog: Subscription): string {
  if (isDeadLetters(backlog)) return `Replay them with \`quorumlog topic replay ${backlog.group}\``;
  return backlog.group === "" ? "Start a consumer of the topic" : "Start or add consumers of the group";
}

const howToDiscard = (backlog: Subscription): string =>
  backlog.group === "" || isDeadLetters(backlog)
    ? `delete them with \`quorumlog topic delete ${backlog.topic}\``
    : `delete the group with \`mqadmin deleteSubGroup -c CLUSTER -g ${backlog.group} -r true\``;

/** The unfinished messages that take much space at a broker leader, or that its limits delete. */
export function* backlogProblems(server: Server, isDiskShort: boolean): Iterable<Problem> {
  const { overdue = [], endangered = [], expired = [] } = server.report?.broker?.retention ?? {};
  const who = called(server);
  const limits = "fileReservedTime and retentionBytes";
  for (const [at, backlog] of overdue.entries()) {
    if (backlog.bytes < largeBacklogBytes && !(isDiskShort && at === 0)) continue;
    const text = `Beyond the retention time, ${who} keeps about ${bytesText(backlog.bytes)} in ${described(backlog)}.`;
    yield warning("large-backlog", text, `${howToFinish(backlog)}, or ${howToDiscard(backlog)}.`, server);
  }
  for (const backlog of endangered) {
    const text = `A retention limit of ${who} will soon delete ${described(backlog)}.`;
    yield warning(
      "messages-expiring",
      text,
      `${howToFinish(backlog)}, or raise or remove ${limits}.`,
      server,
    );
  }
  for (const loss of expired) {
    const text = `A retention limit of ${who} has deleted ${described(loss, "had")}.`;
    const advice = `Only a backup has them. Without ${limits}, unfinished messages never expire.`;
    yield (loss.isRecent ? warning : note)("messages-expired", text, advice, server);
  }
}
