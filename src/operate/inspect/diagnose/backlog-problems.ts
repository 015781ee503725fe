import { mebibyte } from "../../../core/base/units.ts";
import { deadLetterTopicOf } from "../../../core/broker/protocol/codes.ts";
import type { Subscription } from "../../../core/broker/state/deliveries.ts";
import { ownerOf } from "../../../core/broker/state/origins.ts";
import { quoted } from "../../../prod/platform/process/platform.ts";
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

/** The commands that address the cluster of a broker, ready for a shell. */
function commandsFor({ report }: Server) {
  const nameServers = (report?.nameServers ?? []).join(";");
  const line = (...words: string[]): string => `\`${words.map(quoted).join(" ")}\``;
  const at = (flag: string): string[] => (nameServers === "" ? [] : [flag, nameServers]);
  return {
    topic: (...words: string[]): string => line("quorumlog", "topic", ...words, ...at("--name-server")),
    mqadmin: (...words: string[]): string => line("mqadmin", ...words, ...at("-n")),
  };
}

function howToFinish(backlog: Subscription, server: Server): string {
  if (isDeadLetters(backlog)) return `Replay them with ${commandsFor(server).topic("replay", backlog.group)}`;
  return backlog.group === "" ? "Start a consumer of the topic" : "Start or add consumers of the group";
}

/**
 * Deleting a group is not enough in general: a topic whose last group is deleted keeps all of its messages, and the
 * group's retries and dead letters stay too.
 */
function howToDiscard({ group, topic }: Subscription, server: Server): string {
  const commands = commandsFor(server);
  if (group === "" || group === ownerOf(topic))
    return `delete the topic, with all of its messages, with ${commands.topic("delete", topic)}`;
  const skip = commands.mqadmin("skipAccumulatedMessage", "-g", group, "-t", topic);
  const broker = server.report?.broker?.address ?? "";
  const remove = commands.mqadmin("deleteSubGroup", "-g", group, "-r", "true", "-b", broker);
  return `skip all of its waiting messages with ${skip}. If other groups have replaced it, delete it with ${remove}`;
}

/** The unfinished messages that take much space at a broker leader, or that its limits delete. */
export function* backlogProblems(server: Server, isDiskShort: boolean): Iterable<Problem> {
  const { overdue = [], endangered = [], expired = [], held } = server.report?.broker?.retention ?? {};
  const who = called(server);
  const limits = "fileReservedTime and retentionBytes";
  if (held !== undefined) {
    const text = `${who} cannot delete expired entries, because they hold unfinished messages, and ${held.cause}.`;
    yield warning("retention-held", text, `${held.remedy}.`, server);
  }
  for (const [at, backlog] of overdue.entries()) {
    if (backlog.bytes < largeBacklogBytes && !(isDiskShort && at === 0)) continue;
    const text = `Beyond the retention time, ${who} keeps about ${bytesText(backlog.bytes)} in ${described(backlog)}.`;
    yield warning(
      "large-backlog",
      text,
      `${howToFinish(backlog, server)}, or ${howToDiscard(backlog, server)}.`,
      server,
    );
  }
  for (const backlog of endangered) {
    const text = `A retention limit of ${who} will soon delete ${described(backlog)}.`;
    yield warning(
      "messages-expiring",
      text,
      `${howToFinish(backlog, server)}, or raise or remove ${limits}.`,
      server,
    );
  }
  for (const loss of expired) {
    const text = `A retention limit of ${who} has deleted ${described(loss, "had")}.`;
    const advice = `Only a backup has them. Without ${limits}, unfinished messages never expire.`;
    yield (loss.isRecent ? warning : note)("messages-expired", text, advice, server);
  }
}
