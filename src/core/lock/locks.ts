import { type Done, runTask } from "../base/task.ts";
import { isShutdown, rethrowBug } from "../io/faults.ts";
import { CallOrder } from "./call-order.ts";
import { Contender, type ContenderEvents, type LockContext } from "./contender.ts";
import { closedFault, type LockFault, lockFaultOf } from "./fault.ts";
import type { LockPorts } from "./lock-ports.ts";
import { RequestWindow } from "./request-window.ts";
import { SessionLease } from "./session-lease.ts";
import { SharedQueues } from "./shared-queues.ts";
import { SharedWatches } from "./shared-watches.ts";

export interface LockEvents extends ContenderEvents {
  /** The contender's znode is gone, or is left to the end of a closed session. @param fault why it remains. */
  removed(fault: LockFault | undefined): void;
}

/** The locks of one client. They share its session. */
export class Locks {
  private readonly context: LockContext;
  /** Those that may have a znode. */
  private readonly contenders = new Set<Contender>();
  private calls = 0;
  private isClosed = false;

  /**
   * @param client.id unique among all clients, past and present.
   * @param client.owner describes the process to operators.
   */
  constructor(ports: LockPorts, client: { readonly id: string; readonly owner: string }) {
    let [ids, draws] = [0, 0];
    const window = new RequestWindow(ports.clock);
    this.context = {
      ...ports,
      window,
      order: new CallOrder(),
      lease: new SessionLease(ports, {
        isWanted: () => this.contenders.size > 0,
        renewed: () => this.each((contender) => contender.leaseRenewed()),
        lapsed: () => this.each((contender) => contender.leaseLapsed()),
        refused: (fault) => this.each((contender) => contender.leaseRefused(fault)),
      }),
      queues: new SharedQueues(ports.metadata, window),
      watches: new SharedWatches(ports.metadata, window),
      owner: new TextEncoder().encode(client.owner),
      newId: () => `${client.id}-${++ids}`,
      jitter: () => ports.random.draw("lock.retry", draws++),
    };
    ports.metadata.onSession((state) => {
      if (state !== "expired") return;
      this.context.lease.sessionExpired();
      this.each((contender) => contender.sessionExpired());
    });
  }

  private each(visit: (contender: Contender) => void): void {
    for (const contender of [...this.contenders]) visit(contender);
  }

  /** Whether the session is certain to exist. If not, the holders end once its timer fires, or at `checkLease`. */
  get hasLease(): boolean {
    return this.context.lease.isValid;
  }

  /** Ends the holders now if the lease has lapsed, although the event loop has not reached its timer. */
  checkLease(): void {
    if (!this.hasLease) this.each((contender) => contender.leaseLapsed());
  }

  /**
   * Queues for the lock at a path from `lockPath`.
   * @param waits see `LockRequest`.
   * @throws LockFault closed.
   */
  acquire(path: string, events: LockEvents, waits = true): Contender {
    if (this.isClosed) throw closedFault();
    const contender = new Contender(this.context, { path, number: ++this.calls, waits }, events);
    this.contenders.add(contender);
    runTask(contender.run(), (error) => {
      rethrowBug(error);
      this.contenders.delete(contender);
      events.removed(error === undefined || isShutdown(error) ? undefined : lockFaultOf(path, error));
    });
    return contender;
  }

  /** Ends every contender, and then the session. */
  close(done: Done<void>): void {
    this.isClosed = true;
    this.context.lease.close();
    this.each((contender) => contender.end(closedFault()));
    this.context.metadata.close(done);
  }
}
