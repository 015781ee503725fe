import type { NodeId } from "../base/brand.ts";
import type { Roster, RosterMember } from "../commitlog/roster.ts";
import type { Announcement } from "./announcements.ts";
import { serversPath } from "./server-list.ts";
import type { Tree } from "./tree.ts";
import type { ZnodeView } from "./znode.ts";

export const configPath = "/zookeeper/config";

/** The parts of a `server.N` line that are only in the configuration file, not in the log. */
export interface ServerLine {
  readonly electionPort: number;
  /** `host:port`; undefined if the line has no client address. */
  readonly clientAddress: string | undefined;
}

export interface EnsembleConfigOptions {
  readonly self: NodeId;
  readonly isStandalone: boolean;
  readonly lines: ReadonlyMap<NodeId, ServerLine>;
  announcement?(node: NodeId): Announcement | undefined;
  /** Undefined until the log is open. */
  roster(): Roster | undefined;
}

/**
 * The members of the ensemble, as the content of `/zookeeper/config`. Each server derives it from the log's
 * configuration, so it is not part of the replicated tree.
 */
export class EnsembleConfig {
  /** The members as of the last `refresh`. */
  members: readonly RosterMember[] = [];
  /** Empty on a standalone server, as in ZooKeeper. */
  text = "";
  private readonly options: EnsembleConfigOptions;
  /** The content of `serversPath`. */
  private servers = "";
  /** The zxid at which this process saw the latest change; -1 while the members have never changed. */
  private changedAt = -1;

  constructor(options: EnsembleConfigOptions) {
    this.options = options;
  }

  get isStandalone(): boolean {
    return this.options.isStandalone;
  }

  /** A server that has not been added yet has no vote either. */
  get isObserver(): boolean {
    return !this.members.some(({ node, isVoter }) => node === this.options.self && isVoter);
  }

  /** @returns the paths whose content has changed. */
  refresh(zxid: number): readonly string[] {
    const roster = this.options.roster();
    if (roster === undefined) return [];
    this.members = roster.members;
    if (this.isStandalone) return [];
    const { text, servers } = this;
    const lines = roster.members.flatMap((member) => this.lineOf(member) ?? []);
    this.text = [...lines, `version=${(roster.index + 1).toString(16)}`].join("\n");
    this.servers = roster.members.map(({ node }) => this.clientPorts(node)).join("\n");
    if (this.text !== text && roster.index >= 0) this.changedAt = zxid;
    return [...(this.text === text ? [] : [configPath]), ...(this.servers === servers ? [] : [serversPath])];
  }

  private clientPorts(node: NodeId): string {
    const announced = this.options.announcement?.(node);
    return announced === undefined ? node : `${node},${announced.plain},${announced.secure}`;
  }

  /** Clients require an election port, which our servers do not use. It is 0 if it is unknown. */
  private lineOf({ node, address, isVoter }: RosterMember): string | undefined {
    const id = /\d+$/.exec(node)?.[0];
    const { announcement, lines } = this.options;
    const { electionPort = 0, clientAddress } = announcement?.(node)?.line ?? lines.get(node) ?? {};
    const client = clientAddress === undefined ? "" : `;${clientAddress}`;
    return id && `server.${id}=${address}:${electionPort}:${isVoter ? "participant" : "observer"}${client}`;
  }

  /** A change of members takes no zxid, so a client that has seen the same one may have missed it. */
  mayHaveChangedSince(zxid: bigint): boolean {
    return this.changedAt >= 0 && zxid <= this.changedAt;
  }

  /** Reads `configPath` or `serversPath`. Both have the ACL and the stat of the stored `/zookeeper/config`. */
  view(tree: Pick<Tree, "view">, path: string): ZnodeView | undefined {
    if (path === serversPath && this.isStandalone) return undefined;
    const stored = tree.view(configPath);
    const data = new TextEncoder().encode(path === configPath ? this.text : this.servers);
    return stored && { znode: { ...stored.znode, data }, children: stored.children };
  }
}
