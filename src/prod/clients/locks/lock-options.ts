// Public types. They must not depend on the types of Node.js.
import type { CallOptions } from "../common/client-options.ts";
import type { ClusterOptions } from "../common/cluster-options.ts";

/** The options of the `LockClient` constructor. */
export interface LockClientOptions extends ClusterOptions {
  /** The machines that run `quorumlog serve all`, such as `a.example,b.example,c.example`, instead of `zkServers`. */
  readonly hosts?: string | readonly string[] | undefined;
  /**
   * Metadata servers, ours or Apache ZooKeeper's, as a comma-separated list of `host:port`. By default
   * `127.0.0.1:2181`.
   */
  readonly zkServers?: string | undefined;
  /**
   * The session timeout: the locks of a process that has died are free after about this long. The servers may grant
   * another. By default 10,000.
   */
  readonly zkTimeoutMs?: number | undefined;
  /** The default timeout of `acquire`. Without it, `acquire` waits until the lock is free. */
  readonly timeoutMs?: number | undefined;
}

/** A lock that `LockClient.acquire` has acquired. Disposal releases it. */
export interface Lock {
  /** The fencing token. It is higher than that of every earlier holder of this lock. */
  readonly token: bigint;
  /**
   * An `AbortSignal` that is aborted when the lock is lost or released, with a `LockFault` as its reason. Unless the
   * lock's znode is deleted by hand, it reads as aborted before another client can acquire the lock.
   */
  readonly signal: NonNullable<CallOptions["signal"]>;
  /**
   * Aborts `signal`, and lets the next client acquire the lock. It is safe to call again, and after a loss. If no server
   * responds, it resolves after the session timeout, and the release continues in the background.
   * @throws LockFault timeout or cancelled, only with those options; not-authorised.
   */
  release(options?: CallOptions): Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
}
