import type { BrokerContext } from "./context.ts";
import { clusterPeers, type PeerChange } from "./protocol/missing-groups.ts";
import { peersEntry } from "./state/entries.ts";

/** Lets the leader store which other broker groups its name servers report, so that a restart of those forgets none. */
export class PeerGroups {
  private readonly context: BrokerContext;
  private isAppending = false;

  constructor(context: BrokerContext) {
    this.context = context;
  }

  /** A name server repeats what this drops, in its response to the next registration. */
  learn(reported: readonly PeerChange[]): void {
    const { state, log } = this.context;
    if (state.format < 5 || this.isAppending) return;
    const changes = reported.filter(
      ([topic, peers]) =>
        (topic === clusterPeers || state.topics.has(topic)) &&
        JSON.stringify(peers) !== JSON.stringify(state.peers.get(topic) ?? []),
    );
    if (changes.length === 0) return;
    this.isAppending = true;
    log.append([peersEntry(changes)], () => {
      this.isAppending = false;
    });
  }
}
