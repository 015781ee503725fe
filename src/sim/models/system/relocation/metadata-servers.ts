import type { NodeId } from "../../../../core/base/brand.ts";
import { runTask, type Task, wait } from "../../../../core/base/task.ts";
import { millisecond } from "../../../../core/base/units.ts";
import { type Metadata, MetadataFault } from "../../../../core/io/metadata.ts";
import { defaultMetadataLimits } from "../../../../core/metadata/limits.ts";
import type { ServerList } from "../../../../core/metadata/server-list.ts";
import type { Group } from "../../../../core/node/group.ts";
import type { ClientHost } from "../../../engine/scenario.ts";
import type { ServiceWorld, SimService } from "../../../engine/service.ts";
import { clientAddress, metadataGroup, metadataServer } from "../../metadata/servers.ts";
import { WireMetadata } from "../../metadata/wire-metadata.ts";
import { RelocationOperator, relocatedWithin } from "./operator.ts";

const defaultClients = 2;

/** An ensemble that grows, moves and is replaced, under clients that were given only its first address. */
export function relocatedEnsemble(world: ServiceWorld): SimService {
  const groups = new Map<NodeId, () => Group | undefined>();
  const lists: ServerList[] = [];
  const writing = new Set<string>();
  const operator = new RelocationOperator(world, {
    group: metadataGroup,
    kind: "server",
    groupOn: (node) => groups.get(node)?.(),
    areDiscovered: (members) =>
      lists.every(({ addresses }) =>
        members.every(({ address }) => addresses.includes(clientAddress(address))),
      ),
  });
  let acked = 0;
  let isFinishing = false;

  const roles = operator.roles((spec, ports) => {
    const options = { isStandalone: false, serverId: ports.process.index + 1 };
    const server = metadataServer(spec, ports, (state) => state, options);
    groups.set(spec.node, server.group);
    return server;
  });

  function* writeAndVerify({ clock, name }: ClientHost, metadata: Metadata): Task<void> {
    const created: string[] = [];
    for (let n = 0; writing.has(name); n++) {
      yield* wait<void>(
        (done) => void clock.at(clock.monotonic() + 100 * millisecond, () => done(undefined, undefined)),
      );
      try {
        if (isFinishing && operator.waitingFor === undefined) {
          yield* verify(metadata, created);
          writing.delete(name);
        } else if (!world.isIdle()) {
          created.push(
            yield* wait<string>((done) =>
              metadata.create(`/${name}-${n}`, new Uint8Array(64), "persistent", done),
            ),
          );
          acked += 1;
        }
      } catch (error) {
        if (!(error instanceof MetadataFault)) throw error;
      }
    }
    yield* wait<void>((done) => metadata.close(done));
  }

  function* verify(metadata: Metadata, created: readonly string[]): Task<void> {
    yield* wait<void>((done) => metadata.sync("/", done));
    const names = new Set(yield* wait<readonly string[]>((done) => metadata.children("/", done)));
    const lost = created.find((path) => !names.has(path.slice(1)));
    if (lost !== undefined)
      world.fail({
        checker: "metadata-state",
        kind: "safety",
        message: `${lost} was acknowledged, but the relocated ensemble lacks it`,
        explanation: "New members must receive all data before the old ones leave.",
      });
  }

  const startClient = (work: (host: ClientHost) => Task<void>): void => {
    const host = world.client();
    host.clock.soon(() =>
      runTask(work(host), (error) => {
        if (error !== undefined) throw error;
      }),
    );
  };

  return {
    roles,
    restWithin: relocatedWithin,
    get acked() {
      return acked;
    },
    start() {
      const first = (world.machines["server"] ?? []).map(({ address }) => clientAddress(address));
      for (let left = world.clients || defaultClients; left > 0; left--)
        startClient((host) => {
          const metadata = new WireMetadata(host, first, defaultMetadataLimits.sessionTimeoutMin);
          lists.push(metadata.followMembers());
          writing.add(host.name);
          return writeAndVerify(host, metadata);
        });
      operator.start();
    },
    finish() {
      isFinishing = true;
    },
    waitingFor() {
      if (operator.waitingFor !== undefined) return `waiting for ${operator.waitingFor}`;
      return writing.size > 0 ? `${[...writing].join(", ")} cannot read from the ensemble` : undefined;
    },
  };
}
