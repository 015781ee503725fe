import type { NodeId } from "../base/brand.ts";
import type { Roster, RosterMember } from "../commitlog/roster.ts";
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
  private data: Uint8Array = new Uint8Array(0);
  private index: number | undefined;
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

  /** @returns whether the content has changed. */
  refresh(zxid: number): boolean {
    const roster = this.options.roster();
    if (roster === undefined) return false;
    this.members = roster.members;
    if (roster.index === this.index || this.isStandalone) return false;
    this.index = roster.index;
    if (roster.index >= 0) this.changedAt = zxid;
    const lines = roster.members.flatMap((member) => this.lineOf(member) ?? []);
    this.text = [...lines, `version=${(roster.index + 1).toString(16)}`].join("\n");
    this.data = new TextEncoder().encode(this.text);
    return true;
  }

  /** Clients require an election port, which our servers do not use. It is 0 if it is unknown. */
  private lineOf({ node, address, isVoter }: RosterMember): string | undefined {
    const id = /\d+$/.exec(node)?.[0];
    const { electionPort = 0, clientAddress } = this.options.lines.get(node) ?? {};
    const client = clientAddress === undefined ? "" : `;${clientAddress}`;
    return id && `server.${id}=${address}:${electionPort}:${isVoter ? "participant" : "observer"}${client}`;
  }

  /** A change of members takes no zxid, so a client that has seen the same one may have missed it. */
  mayHaveChangedSince(zxid: bigint): boolean {
    return this.changedAt >= 0 && zxid <= this.changedAt;
  }

  /** The stored znode with this content. */
  applyTo({ znode, children }: ZnodeView): ZnodeView {
    return { znode: { ...znode, data: this.data }, children };
  }
}
