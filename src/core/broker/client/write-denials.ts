import { permissions } from "../protocol/codes.ts";
import { isWritable, type TopicRoute } from "./topic-route.ts";

/**
 * Name servers may disagree about a write permission, because `wipeWritePerm` changes them one at a time. Proxies
 * must agree, or they would send one message group to different brokers. So a group is writable only if no name
 * server's latest response denies it, whichever responds first.
 */
export class WriteDenials {
  /** The groups without write permission, by topic and name server. No list or map is empty. */
  private readonly byTopic = new Map<string, Map<string, readonly string[]>>();

  /** @param routes are empty if the name server has not responded. @returns whether its denials have changed. */
  record(topic: string, server: string, routes: readonly TopicRoute[]): boolean {
    const byServer = this.byTopic.get(topic) ?? new Map<string, readonly string[]>();
    const before = byServer.get(server) ?? [];
    const denied = routes.flatMap((route) => (isWritable(route) ? [] : route.name)).sort();
    if (denied.length === 0) byServer.delete(server);
    else byServer.set(server, denied);
    if (byServer.size === 0) this.byTopic.delete(topic);
    else this.byTopic.set(topic, byServer);
    return denied.join() !== before.join();
  }

  applyTo(topic: string, routes: readonly TopicRoute[]): readonly TopicRoute[] {
    const denied = [...(this.byTopic.get(topic)?.values() ?? [])].flat();
    return routes.map((route) =>
      denied.includes(route.name) ? { ...route, perm: route.perm & ~permissions.write } : route,
    );
  }
}
