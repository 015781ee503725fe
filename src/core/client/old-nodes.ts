import { LogError } from "../base/errors.ts";
import { clientVersionWithQueries, type Fault, faultOf } from "../commitlog/protocol.ts";
import type { NodeLink } from "./link.ts";

/** The nodes that were too old for one query, or for one read with outcomes. They would close the connection. */
export class OldNodes {
  private readonly found = new Set<NodeLink>();

  /**
   * @returns the fault to use in place of a response; undefined if the node can serve the call. It is final only if
   * every node is too old, so that the call succeeds during a rolling upgrade.
   */
  faultAt(link: NodeLink, all: readonly NodeLink[]): Fault | undefined {
    if (link.version >= clientVersionWithQueries) {
      this.found.delete(link);
      return undefined;
    }
    this.found.add(link);
    const retry = all.every((one) => this.found.has(one)) ? "never" : "later";
    const text = `node ${link.peer.node} runs release 0.4 or earlier, which serves no queries, outcomes or events: upgrade the servers`;
    return faultOf(0, new LogError("wrong-version", text, { retry }));
  }
}
