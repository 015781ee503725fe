import { type FaultCode, LogError } from "../base/errors.ts";
import type { Done } from "../base/task.ts";
import type { AppendBatch, AppendOrigin } from "../commitlog/admission.ts";
import type { Clock } from "../io/clock.ts";
import { requestOverheadBytes, type Ticket } from "../io/delay-window.ts";
import { type Applicant, FairAdmission, type Load } from "../io/fair-admission.ts";
import type { Appended, ProposalLimits } from "./proposals.ts";

/** By this factor a source with no waiting append may exceed the limits, so that heavy ones cannot lock it out. */
const lightSourceFactor = 1.25;

export interface AppendAdmissionOptions {
  readonly clock: Clock;
  readonly limits: ProposalLimits;
  /** The last index of the leader's log. */
  lastIndex(): number;
  submit(batch: AppendBatch, done: Done<Appended>): void;
}

/** Passes clients' appends to the leader's log at the rate at which the group commits them. */
export class AppendAdmission {
  private readonly options: AppendAdmissionOptions;
  private readonly admission: FairAdmission<unknown>;
  /** Why waiting appends are refused. It is `pending-full` except during `abandon`. */
  private refusalCode: FaultCode = "pending-full";
  /** The waiting appends of paced sources. They do not count towards the limits, so they lock no other client out. */
  private readonly paced = { count: 0, bytes: 0 };

  constructor(options: AppendAdmissionOptions) {
    this.options = options;
    this.admission = new FairAdmission(options.clock);
  }

  get load(): Load {
    return this.admission.load;
  }

  get waitingCount(): number {
    return this.admission.waitingCount;
  }

  submit(batch: AppendBatch, origin: AppendOrigin, done: Done<Appended>): void {
    const submittedAt = this.options.clock.monotonic();
    let bytes = 0;
    for (const body of batch.bodies) bytes += body.length + requestOverheadBytes;
    const isPaced = origin.isPaced === true;
    if (isPaced) this.countPaced(1, bytes);
    const applicant: Applicant = {
      bytes,
      timeout: origin.timeout,
      start: (ticket) => {
        if (isPaced) this.countPaced(-1, -bytes);
        if (ticket.sentAt > submittedAt) origin.refresh?.(batch.bodies);
        this.start(batch, origin, ticket, done);
      },
      refuse: () => {
        if (isPaced) this.countPaced(-1, -bytes);
        done(this.refusal(), undefined as never);
      },
    };
    if (!isPaced && this.isFull(origin.source)) this.admission.reject(applicant);
    else this.admission.submit(origin.source, applicant);
  }

  /** This node has stopped leading. */
  abandon(code: FaultCode): void {
    this.refusalCode = code;
    for (const applicant of this.admission.withdrawAll()) applicant.refuse();
    this.refusalCode = "pending-full";
  }

  private countPaced(count: number, bytes: number): void {
    this.paced.count += count;
    this.paced.bytes += bytes;
  }

  private isFull(source: unknown): boolean {
    const { admission, paced } = this;
    if (admission.waitingCount === 0) return false;
    const { pendingAppendsMax, pendingAppendBytesMax } = this.options.limits;
    const factor = admission.waitingBytes(source) === 0 ? lightSourceFactor : 1;
    return (
      admission.waitingCount - paced.count >= factor * pendingAppendsMax ||
      admission.waitingBytes() - paced.bytes >= factor * pendingAppendBytesMax
    );
  }

  private start(batch: AppendBatch, origin: AppendOrigin, ticket: Ticket, done: Done<Appended>): void {
    if (origin.isGone?.() === true) {
      this.admission.finish(ticket, false);
      return done(new LogError("cancelled", "the client has disconnected"), undefined as never);
    }
    const lastIndex = this.options.lastIndex();
    this.options.submit(batch, (error, appended) => {
      // A retry of entries that were in the log already says nothing about the rate.
      this.admission.finish(ticket, error === undefined && (appended.indexes[0] ?? -1) > lastIndex);
      done(error, appended);
    });
  }

  private refusal(): LogError {
    const code = this.refusalCode;
    const why = code === "pending-full" ? "the leader is overloaded" : "this node is not the leader";
    return new LogError(code, why);
  }
}
