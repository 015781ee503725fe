import type { Entry } from "../base/entry.ts";
import { LogError } from "../base/errors.ts";
import type { Done } from "../base/task.ts";
import type { RaftConfig } from "../raft/config.ts";
import { type MembersAt, membersOf } from "../raft/members.ts";
import { Raft } from "../raft/raft.ts";
import { formatVersion } from "../storage/format/format.ts";
import { type Identity, isSoleVoter } from "../storage/format/identity.ts";
import type { LogStore, StoreEvents } from "../storage/log-store.ts";
import { openStore, type Recovered } from "../storage/recovery/open-store.ts";
import { type GroupConfig, joins, type NodeConfig, type PeerAddress, sortedVoters } from "./config.ts";
import { randomId } from "./membership/peer-identities.ts";
import type { NodePorts } from "./ports.ts";
import { RetryingDisk } from "./repair/retrying-disk.ts";

/** Only the last two are needed, but a log that is rescanned after a truncation reports some twice. */
const configurationsMax = 8;

/** A group's recovered directory, and the Raft state machine initialized from it. */
export interface OpenedGroup {
  readonly identity: Identity;
  /** The voters until the log has a configuration. A sole voter's file may already list the members that it will get. */
  readonly staticVoters: readonly PeerAddress[];
  readonly recovered: Recovered;
  readonly store: LogStore;
  readonly raft: Raft;
}

/** @param applied returns the configuration in the restored and replayed state. */
export function openGroup(
  config: NodeConfig,
  group: GroupConfig,
  ports: NodePorts,
  events: StoreEvents,
  applied: () => MembersAt | undefined,
  done: Done<OpenedGroup>,
): void {
  const { limits } = config;
  const newIdentity = (): Identity => ({
    formatVersion,
    cluster: "",
    group: group.group,
    node: config.self,
    directoryId: randomId(ports.random, "incarnation", 2),
    voters: joins(config.self, group) ? [] : sortedVoters(group.peers),
    stage: "empty",
  });
  const configurations: MembersAt[] = [];
  const onConfiguration = (entry: Entry): void => {
    const members = membersOf(entry);
    if (members !== undefined) configurations.push({ index: entry.index, members });
    if (configurations.length > configurationsMax) configurations.shift();
  };
  const options = {
    ...limits,
    directory: group.directory,
    group: group.group,
    node: config.self,
    voters: sortedVoters(group.peers),
    offsetTables: true,
    soon: (run: () => void): void => ports.clock.soon(run),
  };
  const disk = new RetryingDisk(ports.disk, ports.clock, limits.repairInterval);
  openStore(disk, options, newIdentity, { ...events, configured: onConfiguration }, (error, opened) => {
    if (error !== undefined) return done(error, undefined as never);
    const { store, recovered } = opened;
    const { end, restored } = recovered;
    const found = configurations.filter(({ index }) => index > restored.index && index <= end.index);
    const start = {
      directory: (recovered.identity ?? store.identity).directoryId,
      members: [...restoredList(applied()), ...found],
      hardState: { term: recovered.meta.term, votedFor: recovered.meta.votedFor },
      end: recovered.end,
      start: recovered.start,
      terms: recovered.terms,
      commitIndex: Math.max(recovered.replayed, recovered.start.index),
    };
    const random = (key: number): number => ports.random.draw(`election/${group.group}`, key);
    const identity = recovered.identity ?? newIdentity();
    const staticVoters = group.peers.filter(({ node }) => node === config.self || !isSoleVoter(identity));
    const raft = new Raft(raftConfig(config, staticVoters), start, random, ports.trace, group.group);
    const ahead = programAhead(
      group,
      raft.view.voters.length === 1 && raft.view.voters[0] === config.self,
      end.index,
    );
    if (ahead !== undefined) return store.close(() => done(ahead, undefined as never));
    done(undefined, { identity, staticVoters, recovered, store, raft });
  });
}

/**
 * A program that persists its state receives only the commands after it. If that state outlives a restore, the program
 * would skip new commands. Only a sole voter knows that no other log is longer, and a restored node is one.
 */
function programAhead({ application }: GroupConfig, isAlone: boolean, last: number): LogError | undefined {
  const { appliedIndex = -1 } = application ?? {};
  if (!isAlone || appliedIndex <= last) return undefined;
  return new LogError(
    "wrong-directory",
    `the program has applied entry ${appliedIndex}, but the log ends at ${last}, so it would skip new commands. ` +
      "If the log was restored, delete the program's own state on every node: it is rebuilt from the log",
  );
}

function restoredList(list: MembersAt | undefined): MembersAt[] {
  return list === undefined ? [] : [list];
}

function raftConfig(config: NodeConfig, voters: readonly PeerAddress[]): RaftConfig {
  return { ...config.limits, self: config.self, voters: sortedVoters(voters) };
}
