import { type Done, type Task, wait } from "../base/task.ts";
import { type Micros, second } from "../base/units.ts";
import type { RemotingRequest } from "../broker/client/remoting-links.ts";
import { groupsIn, type RegisteredGroup, type TopicRoute } from "../broker/client/topic-route.ts";
import { fixedTopicFields, permissions, requests, responseCodes } from "../broker/protocol/codes.ts";
import type { RemotingCommand } from "../broker/protocol/remoting.ts";
import { Backoff } from "../io/backoff.ts";
import type { Timer } from "../io/clock.ts";
import { asFault } from "../io/faults.ts";
import { pause } from "../io/pause.ts";
import { closedFault, QueueFault, refusalOf, remarkOf } from "./fault.ts";
import { type QueueContext, retryDelays } from "./topic-leaders.ts";

export interface NewTopic {
  readonly name: string;
  /** In each broker group. */
  readonly queues: number;
  /** Needed if the name servers know several. */
  readonly cluster?: string | undefined;
}

const responseTimeout: Micros = 3 * second;
const lookUpTimeout: Micros = second;
/** How long a topic that only some groups have may be in creation by another client. */
const creationTimeMax: Micros = 2 * second;

/**
 * Creates a topic in every broker group of a cluster, unless any of them has it. It never extends or changes a topic,
 * because that would move keys.
 */
export class TopicCreation {
  /** Whether a request to create the topic has been sent. */
  hasBegun = false;
  /** Why the last attempt has failed. */
  problem: string | undefined;
  private readonly context: QueueContext;
  private readonly topic: NewTopic;
  private isOver: () => boolean = () => false;
  /** The requests to create the topic, except those that another client has preceded. */
  private creations = 0;

  constructor(context: QueueContext, topic: NewTopic) {
    this.context = context;
    this.topic = topic;
  }

  /**
   * Retries until the name servers list the topic, or until `isOver`.
   * @returns whether this call has created it. @throws QueueFault
   */
  *run(isOver: () => boolean): Task<boolean> {
    const { clock } = this.context;
    this.isOver = isOver;
    const backoff = new Backoff(retryDelays, () => this.context.random());
    const patientUntil = clock.monotonic() + creationTimeMax;
    while (!isOver()) {
      try {
        if (yield* this.attempt(clock.monotonic() < patientUntil)) break;
      } catch (error) {
        const fault = asFault(error);
        if (fault instanceof QueueFault && fault.retry === "never") throw fault;
        this.problem = fault.message;
      }
      if (!isOver()) yield* pause(clock, backoff.next());
    }
    return this.creations > 0;
  }

  /** @returns whether the creation is complete. */
  private *attempt(isPatient: boolean): Task<boolean> {
    const { name: topic, queues } = this.topic;
    const groups = yield* this.groups();
    const missing: RegisteredGroup[] = [];
    // A name server may not know of the topic yet.
    for (const group of groups) {
      const { code } = yield* this.ask(group, { code: requests.getTopicConfig, fields: { topic } });
      if (code === responseCodes.noTopic) missing.push(group);
    }
    const isNew = this.hasBegun || missing.length === groups.length;
    if (!isNew && missing.length > 0 && isPatient) return false;
    const count = String(queues);
    const perm = String(permissions.read | permissions.write);
    const fields = {
      ...fixedTopicFields,
      topic,
      readQueueNums: count,
      writeQueueNums: count,
      perm,
      ifAbsent: "true",
    };
    for (const group of isNew ? missing : []) {
      this.hasBegun = true;
      this.creations += 1;
      const response = yield* this.ask(group, { code: requests.createTopic, fields });
      if (response.fields["existed"] === "true") this.creations -= 1;
    }
    if (this.isOver()) return false;
    const routes = yield* wait<readonly TopicRoute[]>((done) =>
      this.context.routes.refresh(topic, undefined, done),
    );
    this.problem = "the name servers have not learned of the topic";
    const hosts = isNew ? groups : groups.filter((group) => !missing.includes(group));
    return hosts.every(({ name }) => routes.some((route) => route.name === name));
  }

  /** Merges the responses of all name servers, because one that has just restarted may not know every group. */
  private *groups(): Task<readonly RegisteredGroup[]> {
    const { cluster } = this.topic;
    const byName = new Map<string, RegisteredGroup>();
    let why = "no broker is registered at the name servers";
    for (const response of yield* wait<readonly (RemotingCommand | Error)[]>((done) =>
      this.askNameServers(done),
    ))
      if (response instanceof Error) why = response.message;
      else
        for (const group of groupsIn(response.body))
          if (byName.get(group.name)?.leader === undefined) byName.set(group.name, group);
    const clusters = [...new Set([...byName.values()].map((group) => group.cluster))];
    if (clusters.length === 0) throw new QueueFault("unavailable", why);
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

  /** @returns a success, or that the topic does not exist. */
  private *ask(
    { name, leader }: RegisteredGroup,
    request: Omit<RemotingRequest, "timeout">,
  ): Task<RemotingCommand> {
    if (leader === undefined) throw new QueueFault("unavailable", `the broker group ${name} has no leader`);
    const response = yield* this.send(leader, { ...request, timeout: responseTimeout });
    if (response.code === responseCodes.success || response.code === responseCodes.noTopic) return response;
    throw refusalOf(response) ?? new QueueFault("unavailable", remarkOf(response));
  }

  private send(address: string, request: RemotingRequest): Task<RemotingCommand> {
    // A request would connect again after the client has been closed.
    if (this.isOver()) throw closedFault();
    return wait((done) => void this.context.links.send(address, request, done));
  }
}
