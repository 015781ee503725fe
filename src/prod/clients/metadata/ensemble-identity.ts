import type { ZnodeStat } from "../../../core/io/metadata.ts";

/**
 * Recognises an ensemble by the creation time of one znode, which survives a backup and an import. ZooKeeper's protocol
 * has no cluster id: another ensemble at a server's address reports the session as expired, and then opens a new one.
 * Its ledgers and streams have the same ids and names, so no call may use a new session before it is verified.
 */
export class EnsembleIdentity {
  readonly path: string;
  /** As last seen in a verified session; undefined while the znode does not exist. */
  private createdAt: number | undefined;
  /** The calls that wait for the current session to be verified; undefined once it is. */
  private held: Set<() => void> | undefined;

  constructor(path: string) {
    this.path = path;
  }

  get isVerified(): boolean {
    return this.held === undefined;
  }

  /** Call with what a verified session reads. */
  observe(stat: ZnodeStat | undefined): void {
    this.createdAt = stat?.createdAt;
  }

  sessionEnded(): void {
    if (this.createdAt !== undefined) this.held ??= new Set();
  }

  /** Sends the waiting calls, in order, if a new session shows the same znode. @returns whether it does. */
  verify(stat: ZnodeStat | undefined): boolean {
    if (stat?.createdAt !== this.createdAt) return false;
    const { held = [] } = this;
    this.held = undefined;
    for (const send of held) send();
    return true;
  }

  whenVerified(send: () => void): void {
    if (this.held === undefined) send();
    else this.held.add(send);
  }

  /** A call that has timed out is never sent. */
  withdraw(send: () => void): void {
    this.held?.delete(send);
  }
}
