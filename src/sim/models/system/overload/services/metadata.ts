import type { ByteWriter } from "../../../../../core/base/bytes.ts";
import { type Task, wait } from "../../../../../core/base/task.ts";
import { kibibyte, type Micros, mebibyte, millisecond, second } from "../../../../../core/base/units.ts";
import { utf8 } from "../../../../../core/base/utf8.ts";
import type { Address } from "../../../../../core/io/network.ts";
import { pause } from "../../../../../core/io/pause.ts";
import { errors, operations, zookeeperProtocol } from "../../../../../core/metadata/codes.ts";
import { keptLog } from "../../../../../core/metadata/limits.ts";
import type { ClientHost } from "../../../../engine/scenario.ts";
import { clientAddress, metadataGroup, metadataServer } from "../../../metadata/servers.ts";
import { SessionClient } from "../../../metadata/session-client.ts";
import { WireMetadata } from "../../../metadata/wire-metadata.ts";
import { putOperation } from "../../../metadata/wire-operations.ts";
import {
  acknowledged,
  type CreateLoadedService,
  nodeLimits,
  type Outcome,
  type Writer,
} from "../loaded-service.ts";
import { marksIn, markText } from "../marks.ts";

const sessionTimeout: Micros = 10 * second;
/** Apache's client has no such limit, but an application that uses it does. */
const inFlightBytesMax = 4 * mebibyte;
const shortLog = { bytesMax: 256 * kibibyte, snapshotBytes: 256 * kibibyte, interval: 100 * millisecond };
const sequenceDigits = 10;

/** A session that creates a sequential znode for each write. As in Apache's client, only silence ends a connection. */
class ZnodeWriter implements Writer {
  isConnected = false;
  private readonly client: SessionClient;
  private readonly inFlight = new Set<(outcome: Outcome) => void>();
  private inFlightBytes = 0;

  constructor(host: ClientHost, servers: readonly Address[], expired: () => void) {
    const { clock } = host;
    const ignore = (): void => undefined;
    this.client = new SessionClient({
      host,
      servers,
      timeoutMs: sessionTimeout / millisecond,
      waitsWhileResponding: true,
      now: () => clock.monotonic(),
      events: {
        ready: () => {
          this.isConnected = true;
        },
        lost: () => {
          this.isConnected = false;
          for (const end of [...this.inFlight]) end({ kind: "unknown", code: "connection-lost" });
        },
        expired,
        heard: ignore,
        event: ignore,
      },
    });
    this.client.connect();
    const ping = (): void => {
      this.client.sendRequest(operations.ping, ignore, ignore);
      clock.at(clock.monotonic() + Math.floor(sessionTimeout / 3), ping);
    };
    ping();
  }

  hasSpaceFor(): boolean {
    return this.isConnected && this.inFlightBytes < inFlightBytesMax;
  }

  write(data: Uint8Array, _timeout: Micros, done: (outcome: Outcome) => void): undefined {
    const end = (outcome: Outcome): void => {
      this.inFlight.delete(end);
      this.inFlightBytes -= data.length;
      done(outcome);
    };
    this.inFlight.add(end);
    this.inFlightBytes += data.length;
    // In upper case, the name does not count as a second copy of the write.
    const path = `/${marksIn(data).map(markText).join().toUpperCase()}-`;
    const put = (w: ByteWriter): void =>
      putOperation(w, { type: "create", path, data, kind: "persistent-sequential" });
    this.client.sendRequest(operations.create, put, ({ err, zxid }) => {
      this.client.lastZxid = Math.max(this.client.lastZxid, zxid);
      end(err === errors.ok ? acknowledged : { kind: "refused", code: `error ${err}` });
    });
  }
}

export const loadedMetadata: CreateLoadedService = (world, { needsSnapshots, hasFaults }) => {
  const servers = (world.machines["metadata"] ?? []).map(({ address }) => clientAddress(address));
  const retention = needsSnapshots ? shortLog : keptLog;
  // ZooKeeper's clients have no window, and would take most of a link until the buffers of their sockets are full.
  world.world.network.unmetered.add(zookeeperProtocol.name);
  const expired = (): void => {
    const message = "the session of a client that kept pinging has expired";
    if (!hasFaults) world.fail({ checker: "sessions-last", kind: "liveness", message, explanation: "" });
  };
  return {
    roles: {
      metadata: {
        createNode: (spec, ports) =>
          metadataServer({ ...spec, retention }, ports, (state) => state, {}, nodeLimits),
        groups: [metadataGroup],
        limits: nodeLimits,
      },
    },
    group: metadataGroup,
    timeout: 5 * second,
    hasDeadlines: false,
    copiesSent: 2,
    bodyBytesMax: 1_000_000,
    *connect(host): Task<Writer> {
      const writer = new ZnodeWriter(host, servers, expired);
      while (!writer.isConnected) yield* pause(host.clock, 50 * millisecond);
      return writer;
    },
    *readBack(host) {
      const metadata = new WireMetadata(host, servers, sessionTimeout);
      yield* wait<void>((done) => metadata.sync("/", done));
      const names = yield* wait<readonly string[]>((done) => metadata.children("/", done));
      yield* wait<void>((done) => metadata.close(done));
      const sequenceOf = (name: string): number => Number(name.slice(-sequenceDigits));
      const created = names
        .filter((name) => name.startsWith("~"))
        .sort((a, b) => sequenceOf(a) - sequenceOf(b));
      return marksIn(utf8(created.join().toLowerCase()));
    },
  };
};
