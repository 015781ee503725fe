import { type Task, wait } from "../base/task.ts";
import { type Micros, second } from "../base/units.ts";
import type { Clock } from "../io/clock.ts";
import type { Fault } from "../io/faults.ts";
import { isMetadataFault, type Metadata, type Znode } from "../io/metadata.ts";
import { createParents } from "../io/parents.ts";
import { PeriodicTask } from "../io/periodic-task.ts";

interface Endpoint {
  readonly host: string;
  readonly port: number;
}

/** A proxy as it announces itself. */
export interface ProxyMember {
  readonly service: Endpoint;
  readonly stats: Endpoint;
  readonly shard: number;
}

/** The znode under a namespace where proxies register. DistributedLog uses the same name. */
export const proxiesNode = ".write_proxy";
const retryTime: Micros = second;

/** Uses the format of Twitter's server sets, which other clients read too. */
export function encodeMember({ service, stats, shard }: ProxyMember): Uint8Array {
  const additionalEndpoints = { stats, service, thrift: service, aurora: stats };
  const member = { serviceEndpoint: service, additionalEndpoints, status: "ALIVE", shard };
  return new TextEncoder().encode(JSON.stringify(member));
}

/** @returns `host:port`, or undefined if the member is malformed or not alive. */
export function memberAddress(data: Uint8Array): string | undefined {
  try {
    const { serviceEndpoint, status } = JSON.parse(new TextDecoder().decode(data)) as {
      serviceEndpoint?: Partial<Endpoint>;
      status?: unknown;
    };
    const { host, port } = serviceEndpoint ?? {};
    if (status !== "ALIVE" || typeof host !== "string" || !Number.isInteger(port)) return undefined;
    return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
  } catch {
    return undefined;
  }
}

/**
 * Registers a proxy under its namespace, creating the parent znode if needed. @returns the path of the
 * proxy's znode.
 */
export function* announce(metadata: Metadata, namespace: string, member: Uint8Array): Task<string> {
  const path = `${namespace}/${proxiesNode}/member_`;
  yield* createParents(metadata, path);
  return yield* wait<string>((done) => metadata.create(path, member, "ephemeral-sequential", done));
}

/**
 * Identifies a namespace by the creation of the znode under which its proxies register. Its path would not do: other
 * clusters use the same one.
 * @throws MetadataFault
 */
export function* readNamespaceId(metadata: Metadata, path: string): Task<string> {
  const { stat } = yield* wait<Znode>((done) => metadata.get(path, done));
  return `${stat.createdIn}-${stat.createdAt}`;
}

/** The id that a proxy's clients expect. Call it before each `announce`. @throws MetadataFault */
export function* identifyNamespace(metadata: Metadata, namespace: string): Task<string> {
  const path = `${namespace}/${proxiesNode}`;
  yield* createParents(metadata, `${path}/member_`);
  return yield* readNamespaceId(metadata, path);
}

type MembersChanged = (addresses: readonly string[], namespaceId: string) => void;

/** Tracks the set of proxies. */
export class ProxyMembers {
  private readonly task: PeriodicTask;
  private readonly metadata: Metadata;
  private readonly path: string;
  private readonly changed: MembersChanged;

  /**
   * @param path the parent znode of the proxies.
   * @param changed receives all addresses after each change.
   * @param failed receives why they could not be read.
   */
  constructor(
    { clock, metadata }: { readonly clock: Clock; readonly metadata: Metadata },
    path: string,
    changed: MembersChanged,
    failed?: (fault: Fault) => void,
  ) {
    this.metadata = metadata;
    this.path = path;
    this.changed = changed;
    this.task = new PeriodicTask(
      { clock },
      {
        name: "proxy-discovery",
        round: () => this.refresh(),
        next: ({ fault }) => {
          if (fault !== undefined) failed?.(fault);
          // If the znode is missing or no server is reachable, no watch was set, so poll.
          return fault && retryTime;
        },
      },
    );
    this.task.run();
  }

  private *refresh(): Task<void> {
    const names = yield* wait<readonly string[]>((done) =>
      this.metadata.children(this.path, done, () => this.task.run()),
    );
    const addresses = new Set<string>();
    for (const name of names) {
      try {
        const { data } = yield* wait<Znode>((done) => this.metadata.get(`${this.path}/${name}`, done));
        const address = memberAddress(data);
        if (address !== undefined) addresses.add(address);
      } catch (fault) {
        // A proxy whose announcement this client may not read does not hide the others.
        if (!isMetadataFault(fault, "no-node") && !isMetadataFault(fault, "not-authorised")) throw fault;
      }
    }
    const namespaceId = yield* readNamespaceId(this.metadata, this.path);
    if (!this.task.isStopped) this.changed([...addresses], namespaceId);
  }

  close(): void {
    this.task.stop();
  }
}
