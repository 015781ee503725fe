import { pageSize } from "../../base/page-size.ts";
import type { Task } from "../../base/task.ts";
import type { BrokerContext } from "../context.ts";
import { hasMessageBefore, type Queue } from "../state/queues.ts";
import { findExpiring, neededFrom, partsFrom, queuesPerStep } from "./expiring.ts";
import type { Owed } from "./owed-messages.ts";

/** Messages in one page. */
const pageMax = 256;

/**
 * A search for the messages that a group still needs in their queues, and whose entries are before a commit log offset.
 * The caller copies each page, or a prefix of it, before it asks for the next, which continues after those copies.
 */
export class QueuedMessages {
  private readonly context: BrokerContext;
  private readonly before: number;
  private readonly queues: Iterator<Queue>;
  /** The queue of the last page, as it was then. */
  private current: Queue | undefined;

  constructor(context: BrokerContext, before: number) {
    this.context = context;
    this.before = before;
    this.queues = context.state.queues.all();
  }

  /** @returns undefined at the end. An earlier page may be empty. */
  *nextPage(): Task<readonly Owed[] | undefined> {
    for (let visited = 0; visited < pageSize(queuesPerStep); visited++) {
      this.current ??= this.queues.next().value;
      if (this.current === undefined) return undefined;
      const page = yield* this.pageOf(this.context.state.queue(this.current.topic, this.current.id));
      if (page.length > 0) return page;
      this.current = undefined;
    }
    return [];
  }

  private *pageOf(queue: Queue): Task<readonly Owed[]> {
    const { context, before: pass } = this;
    if (!hasMessageBefore(queue, pass)) return [];
    const needed = neededFrom(context, queue);
    const [part] =
      needed < queue.end ? partsFrom((yield* findExpiring(context, queue, pass)).parts, needed) : [];
    if (part === undefined) return [];
    const count = Math.min(part.to - part.from, pageSize(pageMax));
    return (yield* context.index.entries(queue, part.from, count)).map(
      ({ commitLogOffset: id, location, offset, storedAt, tag, order }) => ({
        carried: { kind: "queued", id, offset, storedAt, tag, order, pass },
        location,
      }),
    );
  }
}
