/** A backup asks a running node for a `SourceProof` through the lock of its directory, which needs no credentials. */

import { millisecond } from "../../../core/base/units.ts";
import type { Clock } from "../../../core/io/clock.ts";
import type { Group } from "../../../core/node/group.ts";
import { proveCurrent, type SourceProof } from "../../../core/node/source-proof.ts";
import { askHolder } from "../../platform/ports/socket-lock.ts";
import { promisedTask } from "../../platform/process/promised.ts";
import type { LogLocation } from "../data-directory/find-log.ts";

const questionPattern = /^prove-current (\d{1,9}) (.+)$/;
const timeoutMsMax = 600_000;
/** The node answers when its time is up. This allows for a busy one. */
const answerMsMax = 5_000;

/** @returns undefined if no node answers: it is stopped or paused, on another machine, or of version 0.4. */
export async function askSource(
  { root, name }: LogLocation,
  timeoutMs: number,
): Promise<SourceProof | undefined> {
  const limitMs = Math.ceil(Math.min(timeoutMs, timeoutMsMax));
  const answer = await askHolder(root, `prove-current ${limitMs} ${name}`, limitMs + answerMsMax);
  return answer ? (JSON.parse(answer) as SourceProof) : undefined;
}

/** @returns an empty text if the question is not understood. */
export async function answerBackup(question: string, groups: Iterable<Group>, clock: Clock): Promise<string> {
  const [, timeoutMs, name] = questionPattern.exec(question) ?? [];
  const group = [...groups].find(({ groupConfig }) => groupConfig.directory === name);
  if (group === undefined) return "";
  const timeout = Math.min(Number(timeoutMs), timeoutMsMax) * millisecond;
  return JSON.stringify(await promisedTask(proveCurrent(group, clock, timeout)));
}
