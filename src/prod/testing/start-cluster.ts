/** The `quorumlog/testing` entry point: real servers in the process of a test. */
/// <reference lib="esnext.disposable" preserve="true" />
import type { Application } from "../../core/commitlog/application.ts";
import type { QuorumServer } from "../servers/log/server.ts";
import { checkedClusterOptions } from "./cluster-input.ts";
import { EmbeddedCluster } from "./embedded-cluster.ts";

/**
 * A service of a test cluster. `events` and `jobs` are logs with the program for `EventClient` or for BullMQ.
 * `streams` includes ledgers and `metadata`, which is all that locks need. `broker-proxy` adds the proxy for
 * RocketMQ's gRPC clients to `brokers`.
 */
export type TestService = "log" | "events" | "jobs" | "metadata" | "streams" | "brokers" | "broker-proxy";

/** The options of `startCluster`. */
export interface TestClusterOptions<P extends Application = Application> {
  /** Default: `["log"]`. */
  readonly services?: readonly TestService[];
  /** The number of log nodes, metadata servers, write proxies and brokers. There are always three bookies. Default: 1. */
  readonly nodes?: 1 | 3;
  /** Creates a new program for a node of `log`, each time that one starts. */
  readonly application?: () => P;
  /** The servers log to standard error at this level. Default: `silent`, but `error` for the nodes that run `application`. */
  readonly logLevel?: "silent" | "error" | "warn" | "info" | "debug";
}

/**
 * Servers in this process. The address of a service that was not started, and an unknown server name, throw a
 * LogError `bad-configuration`.
 */
export interface TestCluster<P extends Application = Application> {
  /** The option `peers` of `LogClient`, `EventClient` or `openJobs`, if the cluster runs only one of their services. */
  readonly peers: string;
  /** The same for a cluster with several of them. */
  peersOf(service: "log" | "events" | "jobs"): string;
  /** The option `zkServers` of `LockClient` and `LedgerClient`. */
  readonly metadata: string;
  /** The option `ledgersRoot` of `LedgerClient`. */
  readonly ledgersRoot: string;
  /** The namespace of `StreamClient`. */
  readonly namespace: string;
  /** The option `nameServers` of `QueueClient`. */
  readonly nameServers: string;
  /** The endpoint for RocketMQ's gRPC clients. */
  readonly brokerProxy: string;
  /** The temporary directory, which `close` deletes. */
  readonly directory: string;
  /** The names of all servers, running or not, such as `log-n0`. */
  readonly servers: readonly string[];
  /** Waits until a majority of the service's servers follow one leader, for at most 30 s. @returns its name. */
  leader(service: "log" | "events" | "jobs" | "metadata" | "brokers"): Promise<string>;
  /** A running log node, by default any of `log`, for `propose` and `query`. A restart replaces the object. */
  logNode(server?: string): QuorumServer<P>;
  /** Stops a server gracefully, as SIGTERM does. */
  stop(server: string): Promise<void>;
  /** Stops a server immediately, as SIGKILL does. */
  crash(server: string): Promise<void>;
  /** Starts a server again, on its ports and with its data, unless it is running. */
  start(server: string): Promise<void>;
  /** Stops all servers immediately, and deletes their data. */
  close(): Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
}

/**
 * Starts servers in this process, on free ports and in a temporary directory, and waits until they are ready.
 * @throws LogError, or what `application` throws. Nothing is left running then.
 */
export async function startCluster<P extends Application = Application>(
  options: TestClusterOptions<P> = {},
): Promise<TestCluster<P>> {
  return await EmbeddedCluster.start<P>(checkedClusterOptions(options));
}
