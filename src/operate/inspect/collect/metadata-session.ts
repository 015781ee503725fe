import type { Task } from "../../../core/base/task.ts";
import { readCurrent } from "../../../core/io/current-metadata.ts";
import { isMetadataFault, type Znode, type ZnodeStat } from "../../../core/io/metadata.ts";
import type { ClusterAccess } from "../../../prod/clients/common/cluster-access.ts";
import { waitForMetadata } from "../../../prod/clients/metadata/wait-for-metadata.ts";
import { ZookeeperMetadata } from "../../../prod/clients/metadata/zookeeper-metadata.ts";
import { SystemClock } from "../../../prod/platform/ports/clock.ts";
import { CommandFault } from "../../../prod/platform/process/command-fault.ts";
import { zkTimeoutMs } from "../../../prod/platform/process/defaults.ts";
import { promised, promisedTask } from "../../../prod/platform/process/promised.ts";
import { Turns } from "../../../prod/platform/process/turn.ts";

/** A session that only reads, and whose every request has a time limit. */
export class MetadataSession {
  readonly servers: string;
  readonly port: ZookeeperMetadata;
  private readonly turns = new Turns();
  private readonly timeoutMs: number;

  constructor(servers: string, access: ClusterAccess, timeoutMs: number) {
    const options = { servers, sessionTimeoutMs: zkTimeoutMs, access, distrusted: () => undefined };
    this.servers = servers;
    this.timeoutMs = timeoutMs;
    this.port = new ZookeeperMetadata(options, new SystemClock(this.turns), this.turns);
  }

  /** Waits until reads reflect every earlier write. */
  async sync(): Promise<void> {
    this.turns.enter();
    await waitForMetadata(this.port, this.servers, this.timeoutMs);
    await this.run(readCurrent(this.port, function* () {}));
  }

  run<T>(task: Task<T>): Promise<T> {
    return this.limit(() => promisedTask(task));
  }

  stat(path: string): Promise<ZnodeStat | undefined> {
    return this.limit(() => promised((done) => this.port.exists(path, done)));
  }

  /** @returns undefined if the znode does not exist. */
  get(path: string): Promise<Znode | undefined> {
    return this.limit(() => promised<Znode>((done) => this.port.get(path, done))).catch(unlessMissing);
  }

  /** @returns undefined if the znode does not exist. */
  children(path: string): Promise<readonly string[] | undefined> {
    const list = (): Promise<readonly string[]> => promised((done) => this.port.children(path, done));
    return this.limit(list).catch(unlessMissing);
  }

  private limit<T>(work: () => Promise<T>): Promise<T> {
    this.turns.enter();
    return new Promise((resolve, reject) => {
      const why = `no metadata server at ${this.servers} responded within ${this.timeoutMs} ms`;
      const timer = setTimeout(() => reject(new CommandFault("unavailable", why, "later")), this.timeoutMs);
      work()
        .then(resolve, reject)
        .finally(() => clearTimeout(timer));
    });
  }

  close(): Promise<void> {
    this.turns.enter();
    return new Promise((resolve) => this.port.close(() => resolve()));
  }
}

function unlessMissing(error: unknown): undefined {
  if (!isMetadataFault(error, "no-node")) throw error;
  return undefined;
}
