import { type Done, type Task, wait } from "../base/task.ts";
import { type Micros, second } from "../base/units.ts";
import type { RemotingRequest } from "../broker/client/remoting-links.ts";
import { groupsIn, leaderlessText, type RegisteredGroup } from "../broker/client/topic-route.ts";
import { requests, responseCodes } from "../broker/protocol/codes.ts";
import { missingGroupsIn } from "../broker/protocol/missing-groups.ts";
import type { RemotingCommand } from "../broker/protocol/remoting.ts";
import { Backoff } from "../io/backoff.ts";
import type { Timer } from "../io/clock.ts";
import { asFault } from "../io/faults.ts";
import { pause } from "../io/pause.ts";
import { closedFault, QueueFault, refusalOf, remarkOf } from "./fault.ts";
import { type QueueContext, retryDelays } from "./topic-leaders.ts";

const responseTimeout: Micros = 3 * second;
const lookUpTimeout: Micros = second;

/** @throws QueueFault unavailable */
export function leaderOf(group: RegisteredGroup): string {
  if (group.leader !== undefined) return group.leader;
  throw new QueueFault("unavailable", leaderlessText(group));
}

/** In place of a cluster's name: the groups of every cluster that the name servers know. */
export const allClusters: unique symbol = Symbol("allClusters");

/** The requests of one call that concerns every broker group of a cluster. */
export class ClusterCalls {
  /** Why the last attempt has failed. */
  problem: string | undefined;
  isOver: () => boolean = () => false;
  private readonly context: QueueContext;
  private readonly cluster: string | typeof allClusters | undefined;

  /** @param cluster is needed if the name servers know several. */
  constructor(context: QueueContext, cluster: string | typeof allClusters | undefined) {
    this.context = context;
    this.cluster = cluster;
  }

  /**
   * Repeats an attempt until it returns a result, or fails for good.
   * @throws QueueFault, also once `isOver`.
   */
  *repeat<T>(
    isOver: () => boolean,
    attempt: (groups: readonly RegisteredGroup[]) => Task<T | undefined>,
  ): Task<T> {
    this.isOver = isOver;
    const backoff = new Backoff(retryDelays, () => this.context.random());
    while (!isOver()) {
      try {
        const result = yield* attempt(yield* this.groups());
        if (result !== undefined) return result;
      } catch (error) {
        const fault = asFault(error);
        if (fault instanceof QueueFault && fault.retry === "never") throw fault;
        this.problem = fault.message;
      }
      if (!isOver()) yield* pause(this.context.clock, backoff.next());
    }
    throw closedFault();
  }

  /** Merges the responses of all name servers, because one that has just restarted may not know every group. */
  private *groups(): Task<readonly RegisteredGroup[]> {
    const { cluster } = this;
    const byName = new Map<string, RegisteredGroup>();
    let why = "no broker is registered at the name servers";
    for (const response of yield* wait<readonly (RemotingCommand | Error)[]>((done) =>
      this.askNameServers(done),
    ))
      if (response instanceof Error) why = response.message;
      else {
        for (const group of groupsIn(response.body))
          if (byName.get(group.name)?.leader === undefined) byName.set(group.name, group);
        for (const group of missingGroupsIn(response.fields))
          byName.getOrInsert(group.name, { ...group, leader: undefined, isDown: true });
      }
    const clusters = [...new Set([...byName.values()].map((group) => group.cluster))];
    if (clusters.length === 0) throw new QueueFault("unavailable", why);
    if (cluster === allClusters) return [...byName.values()];
    if (cluster === undefined ? clusters.length > 1 : !clusters.includes(cluster))
      throw new QueueFault("bad-arguments", `set the option cluster to one of: ${clusters.join(", ")}`);
    return [...byName.values()].filter((group) => group.cluster === (cluster ?? group.cluster));
  }

  /** Once one has responded, the others have `lookUpTimeout`, because a name may take very long to resolve. */
  private askNameServers(done: Done<readonly (RemotingCommand | Error)[]>): void {
    const { clock, links, routes } = this.context;
    if (this.isOver()) return done(closedFault(), []);
    const responses: (RemotingCommand | Error)[] = [];
    let timer: Timer | undefined;
    let isConcluded = false;
    const conclude = (): void => {
      isConcluded = true;
      timer?.cancel();
      done(undefined, responses);
    };
    for (const server of routes.nameServers)
      links.send(server, { code: requests.getClusterInfo, timeout: lookUpTimeout }, (error, response) => {
        if (isConcluded) return;
        if (responses.push(error ?? response) === routes.nameServers.length) conclude();
        else if (error === undefined) timer ??= clock.at(clock.monotonic() + lookUpTimeout, conclude);
      });
  }

  /** Asks a group's leader, because a name server may not know of the topic yet. */
  *hasTopic(group: RegisteredGroup, topic: string): Task<boolean> {
    const { code } = yield* this.ask(group, { code: requests.getTopicConfig, fields: { topic } });
    return code === responseCodes.success;
  }

  /** Sends a request to a group's leader once. @returns a success, or that the topic does not exist. */
  *ask(group: RegisteredGroup, request: Omit<RemotingRequest, "timeout">): Task<RemotingCommand> {
    const leader = leaderOf(group);
    // A request would connect again after the client has been closed.
    if (this.isOver()) throw closedFault();
    const response = yield* wait<RemotingCommand>(
      (done) => void this.context.links.send(leader, { ...request, timeout: responseTimeout }, done),
    );
    if (response.code === responseCodes.success || response.code === responseCodes.noTopic) return response;
    throw refusalOf(response) ?? new QueueFault("unavailable", remarkOf(response));
  }
}
