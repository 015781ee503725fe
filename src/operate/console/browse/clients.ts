import { optionsOf } from "../../../prod/clients/common/cluster-access.ts";
import { LogClient } from "../../../prod/clients/log/log-client.ts";
import { RemotingClient } from "../../../prod/clients/queues/remoting-client.ts";
import { StreamClient } from "../../../prod/clients/streams/stream-client.ts";
import { CommandFault } from "../../../prod/platform/process/command-fault.ts";
import { MetadataSession } from "../../inspect/collect/metadata-session.ts";
import { type Credentials, Prober } from "../../inspect/collect/prober.ts";
import type { Namespace, RaftGroup } from "../../inspect/snapshot.ts";
import { Pool } from "./pool.ts";

export const requestMsMax = 10_000;
/** A page of a ledger waits this long for a bookie that is paused. */
const bookieMsMax = 2_000;
/** A long list is read once for the pages that are turned within this time. Short ones are always read again. */
const [listKeptMs, keptLengthMin, listsMax] = [10_000, 1_000, 8];

/** The browsers' connections to the cluster. All use the console's own credentials. */
export class BrowserClients {
  readonly remoting: RemotingClient;
  readonly prober: Prober;
  private readonly credentials: Credentials;
  private readonly logs = new Pool<LogClient>();
  private readonly sessions = new Pool<MetadataSession>();
  private readonly streams = new Pool<StreamClient>();
  private readonly lists = new Map<string, Promise<readonly string[]>>();

  constructor(credentials: Credentials) {
    const { access, keys } = credentials;
    this.credentials = credentials;
    this.remoting = new RemotingClient(access.tls && { material: access.tls, clientAuth: false }, keys);
    this.prober = new Prober(credentials, bookieMsMax);
  }

  log({ name: group, servers }: RaftGroup, until: AbortSignal): LogClient {
    const members = servers.filter(({ membership }) => membership !== "outsider");
    // A server without a report is known only by its address.
    const peers = members.map(({ node, addresses: [address] }) =>
      node === address ? node : `${node}-${address}`,
    );
    const { tls } = optionsOf(this.credentials.access);
    const options = {
      peers: peers.join(";"),
      group,
      name: "console",
      timeoutMs: requestMsMax,
      ...(tls && { tls }),
    };
    return this.logs.take(`${group} ${options.peers}`, until, () => new LogClient(options));
  }

  /** @param servers a connection string; empty if no metadata server is serving. */
  async metadata(servers: string | undefined, until: AbortSignal): Promise<MetadataSession> {
    if (!servers) throw new CommandFault("unavailable", "No metadata server is serving.", "later");
    const { access } = this.credentials;
    const session = this.sessions.take(
      servers,
      until,
      () => new MetadataSession(servers, access, requestMsMax),
    );
    await session.sync();
    return session;
  }

  stream({ metadata, path }: Namespace, until: AbortSignal): StreamClient {
    const options = { namespace: `distributedlog://${metadata}${path}`, timeoutMs: requestMsMax };
    const create = (): StreamClient =>
      new StreamClient({ ...options, ...optionsOf(this.credentials.access) });
    return this.streams.take(options.namespace, until, create);
  }

  list(key: string, read: () => Promise<readonly string[]>): Promise<readonly string[]> {
    const kept = this.lists.get(key);
    if (kept !== undefined || this.lists.size >= listsMax) return kept ?? read();
    const list = read();
    const forget = (): void => void this.lists.delete(key);
    this.lists.set(key, list);
    list.then(
      ({ length }) => (length < keptLengthMin ? forget() : void setTimeout(forget, listKeptMs).unref()),
      forget,
    );
    return list;
  }

  async close(): Promise<void> {
    await Promise.all(
      [this.logs, this.sessions, this.streams, this.remoting].map((client) => client.close()),
    );
  }
}
