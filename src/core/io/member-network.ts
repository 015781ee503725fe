import type { NodeId } from "../base/brand.ts";
import type { Connection, ConnectionEvents } from "./network.ts";

/**
 * Ordered, reliable connections between the services on the members of one group. A handler of frames may throw a
 * LogError, which closes the connection.
 */
export interface MemberNetwork {
  /** @param accept is called once the other end has proved to be a member. Its previous connection is closed by then. */
  listen(accept: (connection: Connection, member: NodeId) => ConnectionEvents): void;
  /** Send only after `opened`. */
  connect(member: NodeId, events: ConnectionEvents): Connection;
}
