import { encode, FieldReader, type Message } from "../messages.ts";
import type { Effect } from "../protocol.ts";

/** The server sends its buffer after these, and otherwise only on request. */
const flushingTypes = "ZENAG";
const commitsNothing = /^(|ROLLBACK|SET|RESET|SHOW|DISCARD.*|DEALLOCATE.*|PREPARE|(UN)?LISTEN)$/;

/** What a session has yet to send to its client. */
export class Outbox {
  private readonly messages: Message[] = [];
  private flushed = 0;
  private lastTag = "";
  private hasCommitted = false;

  /** @returns whether the message acknowledges a commit. */
  add(added: Message): boolean {
    const { type, body } = added;
    this.messages.push(added);
    if (type === "C") this.lastTag = new FieldReader(body).text();
    const isIdle = type === "Z" && body.toString() === "I";
    const isCommit = this.lastTag === "COMMIT" || (isIdle && !commitsNothing.test(this.lastTag));
    this.hasCommitted ||= isCommit;
    if (type === "E" || type === "Z") this.lastTag = "";
    if (flushingTypes.includes(type)) this.flush();
    return isCommit;
  }

  flush(): void {
    this.flushed = this.messages.length;
  }

  take(): Effect | undefined {
    const { flushed, hasCommitted } = this;
    if (flushed === 0) return undefined;
    this.flushed = 0;
    this.hasCommitted = false;
    return { type: "output", bytes: encode(this.messages.splice(0, flushed)), hasCommitted };
  }
}
