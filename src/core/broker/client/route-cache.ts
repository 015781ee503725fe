import { LogError } from "../../base/errors.ts";
import { type Done, runTask } from "../../base/task.ts";
import { type Micros, millisecond, second } from "../../base/units.ts";
import type { Clock, Timer } from "../../io/clock.ts";
import { rethrowBug } from "../../io/faults.ts";
import { ServerHealth } from "../../io/server-health.ts";
import type { RemotingLinks } from "./remoting-links.ts";
import { askForRoutes, type TopicRoute } from "./topic-route.ts";
import { WriteDenials } from "./write-denials.ts";

/** How long routes are used before they are looked up again. */
export const routeLifetime: Micros = 5 * second;
/** Once one name server has responded, how long a lookup waits for a better response from the others. */
const stragglerWaitMax: Micros = second;
/** The same for a first lookup that has found one group: a name server that has just restarted may lack the others. */
const secondGroupWaitMax: Micros = 250 * millisecond;
/** How long a group keeps its place although no name server names it. Apache's name only the groups that are running. */
const missingTimeMax: Micros = 60 * second;
/** Name servers stop listing a dead leader long before this time. */
const failureMemory: Micros = 3_600 * second;

interface CachedRoute extends TopicRoute {
  readonly missingSince?: Micros;
}

/**
 * Message groups are assigned by index into a topic's routes. The list must therefore keep its order, and its
 * length while a broker group or a name server restarts.
 */
function stableRoutes(
  found: readonly TopicRoute[],
  known: readonly CachedRoute[],
  now: Micros,
): CachedRoute[] {
  const withHistory = (route: TopicRoute): CachedRoute => {
    if (!route.isDown) return route;
    const former = known.find(({ name }) => name === route.name);
    const missingSince = former === undefined ? now - missingTimeMax : (former.missingSince ?? now);
    const isLongDown = now - missingSince >= missingTimeMax;
    return { ...route, groupId: former?.groupId, missingSince, ...(isLongDown && { isLongDown }) };
  };
  const missing = known
    .filter(({ name }) => !found.some((route) => route.name === name))
    .map((route) => ({ missingSince: now, ...route, leader: undefined }))
    .filter(({ missingSince }) => now - missingSince < missingTimeMax);
  return [...found.map(withHistory), ...missing].sort((a, b) => (a.name < b.name ? -1 : 1));
}

/** The broker groups of each topic and their leaders, as the name servers report them. */
export class RouteCache {
  /** The brokers that have failed to act as a leader. A lookup prefers a name server that lists another. */
  readonly health: ServerHealth<string>;
  readonly nameServers: readonly string[];
  private readonly clock: Clock;
  private readonly links: RemotingLinks;
  /** No list is empty. */
  private readonly byTopic = new Map<
    string,
    { readonly routes: readonly CachedRoute[]; readonly at: Micros }
  >();
  private readonly denials = new WriteDenials();

  constructor(clock: Clock, links: RemotingLinks, nameServers: readonly string[]) {
    this.clock = clock;
    this.links = links;
    this.nameServers = nameServers;
    this.health = new ServerHealth(clock, { memory: failureMemory });
  }

  /** Whether the topic has routes to fall back on, however old. */
  has(topic: string): boolean {
    return this.byTopic.has(topic);
  }

  /** @returns undefined if the routes need a `refresh`. */
  current(topic: string): readonly TopicRoute[] | undefined {
    const cached = this.byTopic.get(topic);
    return cached !== undefined && this.clock.monotonic() - cached.at < routeLifetime
      ? cached.routes
      : undefined;
  }

  expire(topic: string): void {
    const cached = this.byTopic.get(topic);
    if (cached !== undefined) this.byTopic.set(topic, { ...cached, at: Number.NEGATIVE_INFINITY });
  }

  /**
   * Falls back on the cached routes while no name server provides any, because the brokers may still be running.
   * @param done receives an empty list if no broker has the topic, and the LogError `unavailable` if no name server
   * provides routes and nothing is cached.
   */
  refresh(topic: string, timeout: Micros | undefined, done: Done<readonly TopicRoute[]>): void {
    this.lookUp(topic, timeout, (error, looked) => {
      // A concurrent lookup may have succeeded in the meantime.
      const known = this.byTopic.get(topic)?.routes;
      const found = error === undefined ? looked : known;
      if (found === undefined) return done(error, []);
      if (found.length === 0) {
        this.byTopic.delete(topic);
        return done(undefined, found);
      }
      const at = this.clock.monotonic();
      const routes = stableRoutes(this.denials.applyTo(topic, found), known ?? [], at);
      this.byTopic.set(topic, { routes, at });
      done(undefined, routes);
    });
  }

  /**
   * Asks all name servers and merges their responses, because any of them may be unreachable, or cut off from
   * the brokers and out of date. Concludes early once every known group has a leader that has not failed.
   */
  private lookUp(topic: string, timeout: Micros | undefined, done: Done<readonly TopicRoute[]>): void {
    const { clock, nameServers } = this;
    const known = this.byTopic.get(topic)?.routes ?? [];
    const found = new Map<string, TopicRoute>();
    const faults: Error[] = [];
    const failedAt = (route: TopicRoute | undefined): number =>
      route?.leader === undefined ? Infinity : this.health.failedAt(route.leader);
    // A name server of another cluster, at a reused address, may list a group with a known name.
    const namesakes = new Map<string, TopicRoute>();
    const isNamesake = ({ name, groupId }: TopicRoute): boolean =>
      groupId !== undefined &&
      known.some((other) => other.name === name && (other.groupId ?? groupId) !== groupId);
    let stragglerTimer: Timer | undefined;
    let firstResponseAt: Micros | undefined;
    let responses = 0;
    let isConcluded = false;
    const conclude = (): void => {
      if (isConcluded) return;
      isConcluded = true;
      stragglerTimer?.cancel();
      // A group has been recreated or recovered if no name server lists the former one any more.
      for (const [name, route] of namesakes) if (!found.has(name)) found.set(name, route);
      if (faults.length < nameServers.length) return done(undefined, [...found.values()]);
      const why = faults.map(({ message }) => message).join("; ");
      done(new LogError("unavailable", `no name server provides the routes of ${topic}: ${why}`), []);
    };
    for (const server of nameServers)
      runTask(askForRoutes(this.links, server, topic, timeout), (error, routes = []) => {
        rethrowBug(error);
        responses += 1;
        if (error !== undefined) faults.push(error);
        for (const route of routes)
          if (isNamesake(route)) namesakes.set(route.name, route);
          else if (failedAt(route) <= failedAt(found.get(route.name))) found.set(route.name, route);
        // This response may come after the lookup has concluded.
        const own = routes.filter((route) => !isNamesake(route));
        if (this.denials.record(topic, server, own)) this.expire(topic);
        const isGood = ({ name }: TopicRoute): boolean => failedAt(found.get(name)) === -Infinity;
        const isComplete = found.size > 0 && [...known, ...found.values()].every(isGood);
        if (responses === nameServers.length || (isComplete && known.length > 0)) return conclude();
        if (isConcluded || error !== undefined) return;
        stragglerTimer?.cancel();
        firstResponseAt ??= clock.monotonic();
        // The first choice among several groups needs the permissions of all name servers.
        const waitTime = isComplete && found.size === 1 ? secondGroupWaitMax : stragglerWaitMax;
        stragglerTimer = clock.at(firstResponseAt + waitTime, conclude);
      });
  }
}
