import { runSteps, type Task, wait } from "../../../../core/base/task.ts";
import { millisecond, second } from "../../../../core/base/units.ts";
import {
  anyVersion,
  isMetadataFault,
  MetadataFault,
  restorePath,
  type ZnodeStat,
} from "../../../../core/io/metadata.ts";
import { pause } from "../../../../core/io/pause.ts";
import { defaultMetadataLimits } from "../../../../core/metadata/limits.ts";
import type { MetadataState } from "../../../../core/metadata/state.ts";
import { worldDice } from "../../../engine/dice.ts";
import type { ClientHost } from "../../../engine/scenario.ts";
import type { ServiceWorld } from "../../../engine/service.ts";
import { clientAddress, metadataGroup, metadataServer } from "../../metadata/servers.ts";
import { WireMetadata } from "../../metadata/wire-metadata.ts";
import { RestoredGroup } from "./restored-group.ts";
import type { RestoredService } from "./written.ts";

const clientCount = 3;
const nothing = new Uint8Array(0);

/** A metadata server with clients that keep their sessions, and use zxids as fencing tokens. */
export class RestoredMetadata implements RestoredService {
  readonly group: RestoredGroup;
  acked = 0;
  private readonly world: ServiceWorld;
  /** The highest zxid that a client has seen in each generation. */
  private readonly highest: bigint[] = [];
  private running = clientCount;

  constructor(world: ServiceWorld) {
    this.world = world;
    this.group = new RestoredGroup(world, {
      service: "metadata",
      group: metadataGroup,
      createServer: (spec, ports) => {
        let own: MetadataState | undefined;
        const server = metadataServer(spec, ports, (state) => {
          own = state;
          return state;
        });
        return { ...server, position: () => own?.zxid ?? 0 };
      },
    });
  }

  start(isOver: () => boolean): void {
    for (let n = 0; n < clientCount; n++) {
      const host = this.world.client();
      host.clock.soon(() => runSteps(this.write(host, isOver)));
    }
  }

  private *write(host: ClientHost, isOver: () => boolean): Task<void> {
    const { world, group } = this;
    const dice = worldDice(world, host.name);
    const servers = (world.machines["metadata"] ?? []).map(({ address }) => clientAddress(address));
    const metadata = new WireMetadata(host, servers, defaultMetadataLimits.sessionTimeoutMin);
    const path = `/${host.name}`;
    /** The latest write of the current session. */
    let seen: { readonly generation: number; readonly zxid: bigint } | undefined;
    metadata.onSession((state) => {
      if (state === "expired") seen = undefined;
    });
    for (let isDone = false; !isDone;) {
      yield* pause(host.clock, dice.below(dice.oneIn(10) ? 2 * second : 200 * millisecond));
      const [{ generation }, isLast] = [group, isOver()];
      try {
        const stat = yield* wait<ZnodeStat>((done) => metadata.set(path, nothing, anyVersion, done));
        this.acked += 1;
        if (generation !== group.generation) continue;
        this.checkZxid(stat.modifiedIn);
        const { zxid = 0n, generation: since = generation } = seen ?? {};
        if (group.restores.slice(since).some(({ position }) => zxid > position))
          group.fail(
            `${host.name} keeps its session, although a restore has undone its write at zxid ${zxid}`,
          );
        seen = { generation, zxid: stat.modifiedIn };
        if (isLast || dice.oneIn(10)) yield* this.checkRecord(metadata, stat.modifiedIn);
        isDone = isLast;
      } catch (error) {
        if (!(error instanceof MetadataFault)) throw error;
        if (isMetadataFault(error, "no-node")) metadata.create(path, nothing, "persistent", () => undefined);
      }
    }
    this.running -= 1;
    metadata.close(() => undefined);
  }

  /** `restore --reset` relies on this znode to separate the changes before the latest restore from later ones. */
  private *checkRecord(metadata: WireMetadata, written: bigint): Task<void> {
    const { group } = this;
    const { generation } = group;
    const stat = yield* wait<ZnodeStat | undefined>((done) => metadata.exists(restorePath, done));
    if (generation !== group.generation) return;
    const [zxid, restored] = [stat?.modifiedIn, group.restores.at(-1)?.position];
    if (
      restored === undefined ? zxid !== undefined : zxid === undefined || zxid < restored || zxid >= written
    )
      group.fail(
        `${restorePath} has zxid ${zxid} after restore ${generation}, and before a write at ${written}`,
      );
  }

  private checkZxid(zxid: bigint): void {
    const { highest, group } = this;
    const { generation } = group;
    if (highest.slice(0, generation).some((earlier) => zxid <= earlier))
      group.fail(`zxid ${zxid} is issued after restore ${generation}, but is not above those before it`);
    if (zxid > (highest[generation] ?? 0n)) highest[generation] = zxid;
  }

  waitingFor(): string | undefined {
    return this.running === 0 ? undefined : "a client cannot write to the metadata server";
  }
}
