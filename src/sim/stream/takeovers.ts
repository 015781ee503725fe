import type { Task } from "../../core/base/task.ts";
import { type Micros, millisecond, second } from "../../core/base/units.ts";
import { defaultProxyClientLimits } from "../../core/stream/proxy-client.ts";
import { gracefulStop } from "../nemesis/fault-controls.ts";
import type { CreateService, ServiceWorld } from "../service.ts";
import { StreamProcess, type StreamRun } from "./stream-process.ts";
import { drawSettings } from "./stream-settings.ts";
import { StreamWriterClient } from "./stream-writers.ts";
import { Streams } from "./streams.ts";

const streamNames = ["orders", "clicks", "jobs"];
/** The longest wait for an acknowledgement. A client that is cut off may have to try all proxies. */
const bounds = { stop: second, kill: 2 * second, silence: 5 * second, cutOff: 10 * second };
/** A stream is taken from a healthy owner at most this often. */
const moveInterval: Micros = 18 * second;
/** Servers are still starting before this. */
const readyAt: Micros = 2 * second;

/** Derives from the worst fault so far how long each client may wait. The scenario's faults do not overlap. */
class WaitBounds {
  private readonly world: ServiceWorld;
  private bound = bounds.stop;
  /** When each machine was first and last cut off from another. */
  private readonly cuts = new Map<string, { readonly first: Micros; readonly last: Micros }>();

  constructor(world: ServiceWorld) {
    this.world = world;
    world.world.trace.add({
      kinds: ["fault"],
      onEvent: (event) => {
        if (event.kind === "fault") this.note(event.node, event.fault, event.detail);
      },
    });
  }

  private note(node: string, fault: string, detail: string): void {
    const now = this.world.now();
    const [from = ""] = detail.split(">");
    if (fault === "cut") this.cuts.set(from, { first: this.cuts.get(from)?.first ?? now, last: now });
    else if (fault === "pause" || detail === "power" || (fault === "crash" && node.startsWith("bookie")))
      this.bound = bounds.silence;
    else if (fault === "crash" && detail !== gracefulStop) this.bound = Math.max(this.bound, bounds.kill);
  }

  /** When a record that the client wrote at `since` must be acknowledged. */
  deadline(client: string, since: Micros): Micros {
    const { world } = this;
    const bookies = (world.machines["bookie"] ?? []).map(({ node }) => node);
    const from = Math.max(since, readyAt, world.undisturbedSince(bookies));
    const cut = this.cuts.get(client);
    if (cut === undefined) return from + this.bound;
    // A client that keeps losing its proxies must wait, or ownership would flap.
    const isCutAgain = cut.last > cut.first && from + bounds.cutOff > cut.last;
    return (isCutAgain ? Math.max(from, cut.last + bounds.cutOff) : from) + bounds.cutOff;
  }
}

/** `ownership-is-stable`. @returns what to call when a proxy deletes another's lock. */
function watchMoves({ world, models }: StreamRun): (stream: string, owner: string) => void {
  const movedAt = new Map<string, Micros>();
  return (stream, owner) => {
    const host = (address: string): string => address.replace(/:\d+$/, "");
    const node = world.machines["proxy"]?.find(({ address }) => host(address) === host(owner))?.node ?? "";
    const now = world.now();
    if (world.undisturbedSince([node]) > now - bounds.silence) return;
    const elapsed = now - (movedAt.get(stream) ?? -moveInterval);
    movedAt.set(stream, now);
    if (elapsed < moveInterval)
      models.streams
        .get(stream)
        ?.fail("ownership-is-stable", `it is taken from a healthy owner again after ${elapsed} microseconds`);
  };
}

/** Clients with the production timeouts write steadily. Each record must be acknowledged within its bound. */
export const streamTakeovers: CreateService = (world) => {
  const drawn = drawSettings(world);
  const { run, roles } = new Streams(world, false, {
    ...drawn,
    config: { ...drawn.config, writerRunsMax: 8_192, pendingBytesMax: 2_000, segmentBytesMax: 8_000 },
    client: defaultProxyClientLimits,
    proxy: { idleTimeout: undefined, concurrentStreamsMax: 16 },
  });
  run.cluster.heal();
  run.cluster.sessionTimeout = 10 * second;
  run.onDeposed = watchMoves(run);
  const waitBounds = new WaitBounds(world);
  const targets = streamNames.map((name) => ({ plan: { name, weight: 1 }, model: run.models.add(name) }));
  const clients: StreamWriterClient[] = [];

  function* writeSteadily(process: StreamProcess): Task<void> {
    for (const name of streamNames) yield* process.store.create(name);
    const client = new StreamWriterClient(process, process.name, { withdraws: false });
    clients.push(client);
    while (!run.isFinished) {
      const [target, since] = [process.pick(targets), world.now()];
      const check = (result: string, text: string): void => {
        if (result === "ok" && world.now() <= waitBounds.deadline(process.host.process.id, since)) return;
        const what = `a record of ${process.name} ends with ${result} after ${world.now() - since} microseconds`;
        target.model.fail("stream-rides-through", what, undefined, text);
      };
      for (let left = process.pick([1, 1, 3]); left > 0; left--) client.write(target, check);
      yield* process.sleep(process.draw(150 * millisecond));
    }
  }

  return {
    roles: {
      ...roles,
      writer: {
        createNode: (_spec, ports) => ({
          start: (done) =>
            run.cluster.whenFormatted(ports.clock, () => {
              const process = new StreamProcess(run, ports);
              process.spawn(writeSteadily(process));
              done();
            }),
          stop: (done) => ports.clock.soon(done),
        }),
      },
    },
    restWithin: 40 * second,
    get acked() {
      return run.acked;
    },
    start: () => undefined,
    finish: () => {
      run.isFinished = true;
    },
    waitingFor: () => clients.map(({ waitingFor }) => waitingFor).find((what) => what !== undefined),
  };
};
