import { runTask, type Task } from "../../../../core/base/task.ts";
import { isIncomplete, MessageIndex, orElse } from "../../../../core/broker/index/message-index.ts";
import { aboutMessage, aboutQueue } from "../../../../core/broker/objects.ts";
import type { BrokerService } from "../../../../core/broker/service.ts";
import { aboutGroup } from "../describe.ts";
import { difference } from "../model/difference.ts";
import { locationOf, type Queue, retained, type StateModel } from "../model/state.ts";
import type { MonitorContext } from "./context.ts";

/** The audit looks up one message in this many by its id. */
const keySample = 7;

/** A topic may be deleted, and created again, before or while its queue is read. */
const isDeleted = (model: StateModel, queue: Queue): boolean => ![...model.queues.values()].includes(queue);

/**
 * Checks a broker's index. Failed queries excuse responses elsewhere, so here a query may fail only with a
 * cause, and in the end every broker must have rebuilt its whole index.
 */
export class IndexModel {
  private readonly context: MonitorContext;
  private readonly service: () => BrokerService;
  private hadGap = false;
  private probes = 0;
  private isProbing = false;
  private audited: "no" | "running" | "yes" = "no";
  /** An interrupted audit continues with the other queues, because expiries may never pause for a whole one. */
  private readonly auditedQueues = new WeakSet<Queue>();

  constructor(context: MonitorContext, service: () => BrokerService) {
    this.context = context;
    this.service = service;
  }

  /** Whether the index has lacked a part of the log since the process started. */
  get hasHadGap(): boolean {
    if (!this.hadGap) this.noteGap();
    return this.hadGap;
  }

  /** @returns whether the index has a gap now. */
  private noteGap(): boolean {
    const { index, expired, position } = this.service().state;
    const hasGap = index.gaps({ from: expired, to: position }).length > 0;
    this.hadGap ||= hasGap || index.corruptRuns > 0;
    return hasGap;
  }

  /** Clients query only the leader, whose index is seldom incomplete. So any broker with a gap is queried here. */
  tick(): void {
    if (!this.noteGap()) return;
    runTask(this.probeGaps(), (error) => {
      if (error !== undefined) throw error;
    });
    if (this.isProbing) return;
    this.isProbing = true;
    runTask(this.probe(), (error) => {
      if (error !== undefined) throw error;
      this.isProbing = false;
    });
  }

  /** Searches one of the queues for its first message in the log. */
  private *probe(): Task<void> {
    const queues = [...this.context.state().queues.values()];
    const queue = queues[this.probes++ % queues.length];
    if (queue !== undefined) yield* this.search(queue, this.context.logStart());
  }

  /** Searches every queue from the start of each gap after the last file. That reads no disk, so it delays nothing. */
  private *probeGaps(): Task<void> {
    const { index, expired, position, firstCommitLogOffset } = this.service().state;
    // The model has the imported queues from the start, but a broker may read them only for its first entry.
    if (position < firstCommitLogOffset) return;
    const from = Math.max(expired, (index.files.at(-1)?.to ?? -1) + 1);
    for (const gap of index.gaps({ from, to: position }))
      for (const queue of this.context.state().queues.values()) {
        const oldest = queue.all[queue.first]?.message.commitLogOffset ?? 0;
        yield* this.search(queue, Math.max(gap.from, oldest));
      }
  }

  /** A search for a queue's first message from a commit log offset may fail, but not skip any. */
  private *search(queue: Queue, start: number): Task<void> {
    const { context } = this;
    const { state } = this.service();
    const model = context.state();
    const first = retained(queue).find(({ message }) => message.commitLogOffset >= start);
    // After a crash, the files may reflect an expiry that the broker has yet to apply again. It serves only after that.
    if (first === undefined || first.message.commitLogOffset < context.history.expired) return;
    const { expiries } = model;
    // A failure of the broker's own index would excuse its responses.
    const search = new MessageIndex(state).firstWith(
      state.queue(queue.topic, queue.id),
      "commitLogOffset",
      start,
    );
    const found = yield* orElse(search, "incomplete" as const);
    const isOutdated = context.state() !== model || model.expiries !== expiries || isDeleted(model, queue);
    if (found === "incomplete" || isOutdated || context.isStopped()) return;
    const problem = difference("commitLogOffset", found?.commitLogOffset, first.message.commitLogOffset);
    if (problem !== undefined)
      context.fail(
        "broker-index",
        [aboutQueue(queue.topic, queue.id)],
        `in a search of an incomplete index for the first message from ${start}, ${problem}`,
      );
  }

  queryFailed(): void {
    // An expiry can remove the records under a query.
    if (!this.hasHadGap && this.context.state().expiries === 0)
      this.context.fail("broker-index", [aboutGroup], "a query fails, although the index is complete");
  }

  /** Call repeatedly once the faults have ended. @returns what the broker has yet to do. */
  audit(): string | undefined {
    const { state, broker } = this.service();
    if (this.audited === "yes") return undefined;
    if (state.format < 5) return "upgrades to format 5";
    const [gap] = broker.rebuilder.gaps;
    if (gap !== undefined) return `rebuilds its index from ${gap.from} to ${gap.to}`;
    if (this.audited === "running") return "reads its index";
    this.audited = "running";
    runTask(this.compareAll(), (error, isDone) => {
      if (error !== undefined && !isIncomplete(error)) throw error;
      this.audited = isDone === true ? "yes" : "no";
    });
    return "reads its index";
  }

  /** @returns false if it must be repeated, because an expiry or a deletion may explain a difference. */
  private *compareAll(): Task<boolean> {
    const model = this.context.state();
    for (const queue of [...model.queues.values()]) {
      if (this.auditedQueues.has(queue)) continue;
      if (isDeleted(model, queue)) return false;
      const { expiries } = model;
      const problem = yield* this.compare(queue);
      if (this.context.state() !== model) return false;
      if (problem !== undefined && (model.expiries !== expiries || isDeleted(model, queue))) return false;
      if (problem !== undefined)
        this.context.fail("broker-index", [aboutQueue(queue.topic, queue.id)], problem);
      this.auditedQueues.add(queue);
    }
    return true;
  }

  private *compare(queue: Queue): Task<string | undefined> {
    const { state, broker } = this.service();
    const { topic, id } = queue;
    const [extent, start] = [state.queue(topic, id), this.context.logStart()];
    const all = retained(queue);
    const expected = all.slice(1 + all.findLastIndex((queued) => locationOf(queued) < start));
    for (let at = 0; at < expected.length;) {
      const offset = extent.end - expected.length + at;
      for (const entry of yield* broker.index.entries(extent, offset, 50)) {
        const { message, time: storedAt, tag, order, copy } = expected[at++] as (typeof expected)[number];
        const { commitLogOffset, queueOffset, properties } = message;
        const { location, ...fields } = entry;
        const source = this.context.history.entries.get(location - this.context.history.base)?.command;
        const isCopy = source?.kind === "message" && source.note.carries?.id === commitLogOffset;
        if (location !== commitLogOffset && !(isCopy && location <= (copy ?? -1)))
          return `${aboutMessage(commitLogOffset)} is read from ${location}, which does not hold it`;
        const problem = difference("entry", fields, {
          commitLogOffset,
          offset: queueOffset,
          storedAt,
          tag,
          order,
        });
        if (problem !== undefined) return problem;
        const key = properties["UNIQ_KEY"];
        if (!key || commitLogOffset % keySample !== 0) continue;
        const query = {
          topic,
          key,
          times: { from: storedAt, to: storedAt },
          before: location + 1,
          countMax: 1,
        };
        const [found] = yield* broker.index.withKey(query);
        if (found !== location) return `${aboutMessage(commitLogOffset)} is not found by its id`;
      }
    }
    return undefined;
  }
}
