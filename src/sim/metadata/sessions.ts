import type { Micros } from "../../core/base/units.ts";
import type { ServiceWorld } from "../service.ts";
import type { WriteOrder } from "./write-order.ts";

/** A client's view of its session. */
export interface Lease {
  readonly client: string;
  /** The session must not expire before this time. */
  until: Micros;
  /** When the client learned that the session had expired. */
  expiredAt: Micros | undefined;
  /** When the first server ended the session. */
  endedAt: Micros | undefined;
}

/**
 * Checks that a session outlasts its lease, and that each ephemeral znode, which is named after its session, exists
 * exactly as long as that session.
 */
export class Sessions {
  private readonly world: ServiceWorld;
  private readonly order: WriteOrder;
  private readonly leases = new Map<string, Lease>();
  /** The zxid that created each session's znode. */
  private readonly members = new Map<string, number>();

  constructor(world: ServiceWorld, order: WriteOrder) {
    this.world = world;
    this.order = order;
  }

  opened(client: string, session: bigint): Lease {
    const name = nameOf(session);
    if (this.leases.has(name))
      this.order.fail("sessions-last", `${client} got session ${name}, which belongs to another client`);
    const lease: Lease = { client, until: this.world.now(), expiredAt: undefined, endedAt: undefined };
    this.leases.set(name, lease);
    return lease;
  }

  /** Records a response, which promises the client that its session lasts until `until`. */
  renewed(lease: Lease, until: Micros): void {
    lease.until = Math.max(lease.until, until);
    this.checkLease(lease);
  }

  /** Records that a server applied the end of a session. A client that only reads or pings may learn of it much later. */
  ended(session: bigint): void {
    const lease = this.leases.get(nameOf(session));
    if (lease === undefined || lease.endedAt !== undefined) return;
    lease.endedAt = this.world.now();
    this.checkLease(lease);
  }

  private checkLease({ client, until, endedAt }: Lease): void {
    if (endedAt === undefined || endedAt >= until) return;
    this.order.fail(
      "sessions-last",
      `a server ended the session of ${client} ${until - endedAt} µs before the end of its lease`,
      "Each response promises the client that its session lasts for one more timeout.",
    );
  }

  /** Records that the client learned that its session had expired. */
  expired(lease: Lease): void {
    const now = this.world.now();
    if (now < lease.until)
      this.order.fail(
        "sessions-last",
        `the session of ${lease.client} ended ${lease.until - now} µs too early`,
      );
    lease.expiredAt = now;
  }

  joined(session: bigint, zxid: number): void {
    this.members.set(nameOf(session), zxid);
  }

  /** @param since when the client requested the sync that preceded this read. */
  checkListing(
    by: string,
    names: ReadonlySet<string>,
    { zxid, since }: { readonly zxid: number; readonly since: Micros },
  ): void {
    const now = this.world.now();
    for (const [name, createdZxid] of this.members) {
      const lease = this.leases.get(name);
      if (lease === undefined) continue;
      const { client, until, expiredAt } = lease;
      if (names.has(name)) {
        if (expiredAt !== undefined && expiredAt < since)
          this.order.fail(
            "ephemerals-end",
            `${by} still sees the ephemeral znode of ${client}, whose session has ended`,
          );
      } else if (createdZxid <= zxid && now < until)
        this.order.fail(
          "ephemerals-last",
          `${by} does not see the ephemeral znode of ${client}, whose session is alive`,
        );
    }
  }
}

export function nameOf(session: bigint): string {
  return BigInt.asUintN(64, session).toString(16);
}
