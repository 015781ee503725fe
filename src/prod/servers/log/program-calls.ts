import type { NodeId } from "../../../core/base/brand.ts";
import { LogError } from "../../../core/base/errors.ts";
import { type Application, noOutcome } from "../../../core/commitlog/application.ts";
import { describeProgram, nameOf } from "../../../core/commitlog/program-name.ts";
import type { Clock } from "../../../core/io/clock.ts";
import type { Network } from "../../../core/io/network.ts";
import type { GroupConfig, NodeConfig } from "../../../core/node/config.ts";
import { InProcessNetwork } from "../../../core/node/peers/in-process-network.ts";
import { type CommandOf, decodeOutcome, encodeCommand, type OutcomeOf } from "../../../core/program/codec.ts";
import { deepCopy } from "../../../core/program/deep-copy.ts";
import { checkedSwitch } from "../../clients/common/client-input.ts";
import type { CallOptions, LogClientOptions, ReadOptions } from "../../clients/common/client-options.ts";
import type { ClientHost } from "../../clients/log/connect-client.ts";
import { LogClient } from "../../clients/log/log-client.ts";
import type { Turns } from "../../platform/process/turn.ts";

/** @throws LogError bad-configuration unless the node has exactly one group, whose retention suits the program. */
export function withProgram(config: NodeConfig, application: Application | undefined): NodeConfig {
  if (application === undefined) return config;
  const group = onlyGroup(config);
  if (application.needsWholeLog === true && group.keeping !== undefined)
    throw new LogError(
      "bad-configuration",
      `retention would delete the data of ${describeProgram(nameOf(application))}: remove retentionHours and retentionBytes`,
    );
  return { ...config, groups: [{ ...group, application, comparesPrograms: true }] };
}

function onlyGroup({ groups }: NodeConfig): GroupConfig {
  const [group] = groups;
  if (group !== undefined && groups.length === 1) return group;
  throw new LogError(
    "bad-configuration",
    `a program needs exactly one group, but this node has ${groups.length}`,
  );
}

export interface ProgramCallsOptions<P> {
  readonly application: P;
  readonly config: NodeConfig;
  readonly clock: Clock;
  readonly turns: Turns;
  /** The network to the other nodes; undefined for a node without a port. */
  readonly tcp: Network | undefined;
}

/** How a client in a node's own process reaches the group. */
export interface OwnClient {
  readonly options: LogClientOptions;
  readonly host: ClientHost;
}

/** Proposals and queries from a node's own process to its program. */
export class ProgramCalls<P extends Application> {
  /** The node uses it too, so that requests to the local node need no socket. */
  readonly network: Network;
  readonly ownClient: OwnClient;
  private readonly application: P;
  private readonly self: NodeId;
  private readonly log: LogClient;

  constructor({ application, config, clock, turns, tcp }: ProgramCallsOptions<P>) {
    const { group, peers } = onlyGroup(config);
    const own = peers.find(({ node }) => node === config.self)?.address ?? config.listen;
    this.application = application;
    this.self = config.self;
    this.network = new InProcessNetwork(own, clock, tcp);
    const voters = peers.map(({ node, address }) => `${node}-${address}`).join(";");
    this.ownClient = {
      options: { group, peers: voters, name: config.self },
      host: { turns, network: this.network },
    };
    this.log = new LogClient(this.ownClient.options, this.ownClient.host);
  }

  async propose(command: CommandOf<P>, options?: CallOptions): Promise<OutcomeOf<P>> {
    const body = encodeCommand(this.application, command);
    const { outcome = noOutcome } = await this.log.append(body, options);
    return decodeOutcome(this.application, outcome);
  }

  async query<T>(read: (program: P) => T, options: ReadOptions = {}): Promise<T> {
    const { linearizable = true, ...call } = options;
    if (checkedSwitch(linearizable, "linearizable")) await this.log.readIndex(call, this.self);
    // An application without StateMaps returns its live objects.
    const detached = (result: T): T => (result === (this.application as unknown) ? result : deepCopy(result));
    const result = read(this.application);
    return result instanceof Promise ? result.then(detached) : detached(result);
  }

  close(): Promise<void> {
    return this.log.close();
  }
}
