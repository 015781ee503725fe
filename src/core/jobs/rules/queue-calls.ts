import { Denial, type WriteArgument, type WriteResult } from "../format/calls.ts";
import { clientsMax, settingsMax } from "../format/limits.ts";
import { liveClaim } from "./adding.ts";
import type { Execution } from "./execution.ts";

/** The calls that concern a whole queue, or the store. */

export function pause(execution: Execution, name: string, { isPaused }: WriteArgument<"pause">): null {
  const queue = execution.queue(name);
  if (isPaused) queue.settings.set("paused", "1");
  else queue.settings.delete("paused");
  execution.store.emit(queue, "event", isPaused ? "paused" : "resumed");
  return null;
}

export function setSettings(execution: Execution, name: string, call: WriteArgument<"setSettings">): number {
  const { settings } = execution.queue(name);
  const before = settings.size;
  if (before + call.settings.filter(([setting]) => !settings.has(setting)).length > settingsMax)
    throw new Denial("settings-full");
  for (const [setting, value] of call.settings) settings.set(setting, value);
  return settings.size - before;
}

export function removeSettings(
  { store }: Execution,
  name: string,
  { names }: WriteArgument<"removeSettings">,
): number {
  const queue = store.open(name);
  return names.filter((setting) => queue?.settings.delete(setting)).length;
}

export function limitRate(execution: Execution, name: string, { ms }: WriteArgument<"limitRate">): boolean {
  const { facts } = execution.queue(name);
  const { elapsedMs } = execution.store.facts;
  const wasLimited = facts.windowEnd > elapsedMs;
  facts.started = ms > 0 ? Number.MAX_SAFE_INTEGER : 0;
  facts.windowEnd = ms > 0 ? elapsedMs + ms : 0;
  return wasLimited;
}

export function endDeduplication(
  { store }: Execution,
  name: string,
  call: WriteArgument<"endDeduplication">,
): boolean {
  const queue = store.open(name);
  const claim = queue && liveClaim(queue, call.id, store.facts.elapsedMs);
  return (
    claim !== undefined &&
    claim.jobId === (call.jobId ?? claim.jobId) &&
    queue?.claims.delete(call.id) === true
  );
}

export function publish(execution: Execution, name: string, { fields }: WriteArgument<"publish">): string {
  const { rank, sequence } = execution.store.emit(
    execution.queue(name),
    ...fields.map((field) => execution.text(field)),
  );
  return `${rank}-${sequence}`;
}

export function trimEvents(
  execution: Execution,
  name: string,
  { keep }: WriteArgument<"trimEvents">,
): WriteResult<"trimEvents"> {
  const queue = execution.store.open(name);
  let removed = 0;
  while (queue !== undefined && queue.events.size > Math.max(0, keep)) {
    if (!execution.step()) return { removed, hasMore: true };
    removed += execution.store.dropEvents(queue, Math.max(0, keep), 16);
  }
  return { removed, hasMore: false };
}

export function announce(
  execution: Execution,
  queue: string,
  { id, name, forMs }: WriteArgument<"announce">,
): null {
  const { store } = execution;
  const { clients } = store;
  const { leaseMs } = store.facts;
  clients.delete(id);
  for (
    let first = clients.ordered.first;
    first !== undefined && first.rank <= leaseMs;
    first = clients.ordered.first
  ) {
    if (!execution.step()) break;
    clients.delete(first.id);
  }
  if (forMs > 0 && clients.size < clientsMax)
    clients.put({ id, queue, name, rank: leaseMs + forMs, sequence: store.nextSequence() });
  return null;
}

export function wake({ store }: Execution, name: string): null {
  store.open(name);
  return null;
}

export function setRecordsMax(
  { store }: Execution,
  _: string,
  { recordsMax }: WriteArgument<"setRecordsMax">,
): null {
  store.facts.recordsMax = recordsMax;
  return null;
}

/** A payload that was released or moved in the meantime is no longer at its place, and its copy is ignored. */
export function carry(
  { store, payloads: copies }: Execution,
  _: string,
  { places }: WriteArgument<"carry">,
): null {
  for (const [at, [index, offset]] of places.entries()) {
    const [payload, copy] = [store.payloads.find(index, offset), copies[at]];
    if (payload !== undefined && payload.length === copy?.length) store.payloads.move(payload, copy);
  }
  return null;
}
