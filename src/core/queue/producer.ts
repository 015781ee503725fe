import type { Done } from "../base/task.ts";
import { type Micros, mebibyte } from "../base/units.ts";
import { closedFault, QueueFault } from "./fault.ts";
import { encodeJob, type NewJob } from "./job-format.ts";
import type { SendWindow } from "./send-window.ts";
import type { QueueContext } from "./topic-leaders.ts";
import { overloadedFault, sizeOf, TopicSender, type WithdrawSend } from "./topic-sender.ts";

/** Limits on the sends of one client that have not ended. */
const pendingSendsMax = 262_144;
const pendingBytesMax = 256 * mebibyte;
/** Beyond this many topics, the idle ones are forgotten. */
const sendersMax = 1_024;
const idCounterMax = 0xffff;

/** The sending side of a queue client: it names jobs, and bounds those that wait. */
export class Producer {
  private readonly context: QueueContext;
  private readonly uniquePrefix: () => string;
  private readonly senders = new Map<string, TopicSender>();
  private readonly windows = new Map<string, SendWindow>();
  private pendingSends = 0;
  private pendingBytes = 0;
  private idPrefix = "";
  private idCounter = idCounterMax;
  private isClosed = false;

  /** @param uniquePrefix returns 20 random hexadecimal digits. */
  constructor(context: QueueContext, uniquePrefix: () => string) {
    this.context = context;
    this.uniquePrefix = uniquePrefix;
  }

  /**
   * Sends a job until a broker has stored it. `job.data` must not change meanwhile.
   * @param done receives the job's id.
   * @throws QueueFault if the job is refused at once.
   */
  send(topic: string, job: NewJob, timeout: Micros, done: Done<string>): WithdrawSend {
    if (this.isClosed) throw closedFault();
    const id = this.nextId();
    const encoded = encodeJob(id, job);
    const bytes = sizeOf(encoded);
    if (this.pendingSends >= pendingSendsMax || this.pendingBytes + bytes > pendingBytesMax) {
      const limit = `${pendingSendsMax} jobs or ${pendingBytesMax / mebibyte} MiB`;
      throw new QueueFault("pending-full", `the client holds its limit of ${limit}; use sendAll`);
    }
    const sender = this.senderOf(topic);
    if (!sender.admits(timeout)) throw overloadedFault(topic);
    this.pendingSends += 1;
    this.pendingBytes += bytes;
    return sender.send(encoded, job.key, timeout, (error) => {
      this.pendingSends -= 1;
      this.pendingBytes -= bytes;
      done(error, id);
    });
  }

  /** Apache's tools read the earliest time to search from the 8 digits before the counter, so those are 0. */
  private nextId(): string {
    if (this.idCounter++ === idCounterMax) {
      this.idPrefix = `${this.uniquePrefix().toUpperCase()}00000000`;
      this.idCounter = 0;
    }
    return this.idPrefix + this.idCounter.toString(16).toUpperCase().padStart(4, "0");
  }

  private senderOf(topic: string): TopicSender {
    const known = this.senders.get(topic);
    if (known !== undefined) return known;
    if (this.senders.size >= sendersMax)
      for (const [name, sender] of this.senders) {
        if (!sender.isIdle) continue;
        sender.close();
        this.senders.delete(name);
        break;
      }
    const sender = new TopicSender(this.context, topic, this.windows);
    this.senders.set(topic, sender);
    return sender;
  }

  /** Fails all pending sends. */
  close(): void {
    this.isClosed = true;
    for (const sender of this.senders.values()) sender.close();
  }
}
