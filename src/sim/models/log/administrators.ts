import type { GroupId, NodeId } from "../../../core/base/brand.ts";
import { LogError } from "../../../core/base/errors.ts";
import { type Micros, millisecond, second } from "../../../core/base/units.ts";
import { Client } from "../../../core/client/client.ts";
import { clientConfig } from "../../../core/client/client-config.ts";
import type { MembersChange } from "../../../core/raft/members.ts";
import type { Cluster } from "./cluster.ts";

/** Changes take turns. After the short one, no retry follows an entry that a change of leader has discarded. */
const timeouts: readonly Micros[] = [10 * second, 400 * millisecond];

/** Changes the members and leaders of groups through an ordinary client. */
export class Administrators {
  private readonly cluster: Cluster;
  private readonly clients = new Map<GroupId, Client>();
  private changes = 0;

  constructor(cluster: Cluster) {
    this.cluster = cluster;
  }

  /**
   * @param done receives the new members, or undefined if the change was rejected or timed out, both of which
   * are legitimate.
   */
  change(
    group: GroupId,
    change: MembersChange,
    done: (members: readonly NodeId[] | undefined) => void,
  ): void {
    const timeout = timeouts[this.changes++ % timeouts.length] as Micros;
    this.clientOf(group).changeMembers(change, { timeout }, (error, members) => {
      if (error !== undefined && !(error instanceof LogError)) throw error;
      done(error === undefined ? members.map(({ node }) => node) : undefined);
    });
  }

  /** A transfer may be rejected or time out. */
  transfer(group: GroupId, to: NodeId): void {
    this.clientOf(group).transfer(to, { timeout: second }, (error) => {
      if (error !== undefined && !(error instanceof LogError)) throw error;
    });
  }

  /** Closes the clients. Requested changes may still take effect. */
  end(): void {
    for (const client of this.clients.values()) client.close(() => undefined);
  }

  private clientOf(group: GroupId): Client {
    const known = this.clients.get(group);
    if (known !== undefined) return known;
    const { clock, name, network, random } = this.cluster.client();
    const config = clientConfig({ group, peers: this.cluster.addressesIn(group), name });
    const client = new Client(config, { clock, network, random });
    this.clients.set(group, client);
    return client;
  }
}
