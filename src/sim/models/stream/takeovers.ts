import type { Task } from "../../../core/base/task.ts";
import { type Micros, millisecond, second } from "../../../core/base/units.ts";
import { defaultProxyClientLimits } from "../../../core/stream/proxy-client.ts";
import type { StreamConfig } from "../../../core/stream/stream-ports.ts";
import type { CreateService, ServiceWorld, SimService } from "../../engine/service.ts";
import { gracefulStop } from "../../faults/fault-controls.ts";
import { StreamProcess, type StreamRun, type Target } from "./stream-process.ts";
import { drawSettings } from "./stream-settings.ts";
import { StreamWriterClient } from "./stream-writers.ts";
import { Streams } from "./streams.ts";

/** The longest wait for an acknowledgement. A client that is cut off may also wait for each proxy that it has lost. */
const bounds = { stop: second, kill: 2 * second, silence: 5 * second, cutOff: 4 * second };
/** A stream is taken from a healthy owner at most this often. */
const moveInterval: Micros = 18 * second;
/** Servers are still starting before this. */
const readyAt: Micros = 2 * second;

interface Load {
  readonly streamNames: readonly string[];
  readonly concurrentStreamsMax: number;
  readonly config?: Partial<StreamConfig>;
  /** The bound before any fault. */
  readonly bound: Micros;
  /** The streams that a client writes to next. */
  next(process: StreamProcess, targets: readonly Target[]): readonly Target[];
  readonly pauseMax: Micros;
}

/** Derives from the worst fault so far how long each client may wait. The scenario's faults do not overlap. */
class WaitBounds {
  private readonly world: ServiceWorld;
  private bound: Micros;
  /** Each of these sets of bookies suffices for every stream. */
  private readonly quorums: readonly (readonly string[])[];
  /** When each machine was first and last cut off from another. */
  private readonly cuts = new Map<string, { readonly first: Micros; readonly last: Micros }>();

  constructor({ world, settings: { config } }: StreamRun, bound: Micros) {
    this.world = world;
    this.bound = bound;
    const bookies = (world.machines["bookie"] ?? []).map(({ node }) => node);
    this.quorums =
      config.writeQuorumSize > config.ackQuorumSize
        ? bookies.map((spare) => bookies.filter((bookie) => bookie !== spare))
        : [bookies];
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
    const quorumSince = Math.min(...this.quorums.map((bookies) => this.world.undisturbedSince(bookies)));
    const from = Math.max(since, readyAt, quorumSince);
    const cut = this.cuts.get(client);
    if (cut === undefined) return from + this.bound;
    const lostProxies = (this.world.machines["proxy"] ?? []).length - 1;
    const cutOffBound = bounds.cutOff + lostProxies * defaultProxyClientLimits.connectTimeout;
    // A client that keeps losing its proxies must wait, or ownership would flap.
    const isCutAgain = cut.last > cut.first && from + cutOffBound > cut.last;
    return (isCutAgain ? Math.max(from, cut.last + cutOffBound) : from) + cutOffBound;
  }
}

/** `ownership-is-stable`. @returns what to call when a proxy deletes another's lock. */
function watchMoves({ world, models }: StreamRun): (stream: string, owner: string) => void {
  const movedAt = new Map<string, Micros>();
  return (stream, owner) => {
    const host = (address: string): string => address.replace(/:\d+$/, "");
    const node = world.machines["proxy"]?.find(({ address }) => host(address) === host(owner))?.node ?? "";
    const now = world.now();
    // Without any bookie, no owner can respond, and clients give up on one after another.
    const bookieSince = Math.min(
      ...(world.machines["bookie"] ?? []).map((bookie) => world.undisturbedSince([bookie.node])),
    );
    if (Math.max(world.undisturbedSince([node]), bookieSince) > now - bounds.silence) return;
    const elapsed = now - (movedAt.get(stream) ?? -moveInterval);
    movedAt.set(stream, now);
    if (elapsed < moveInterval)
      models.streams
        .get(stream)
        ?.fail("ownership-is-stable", `it is taken from a healthy owner again after ${elapsed} microseconds`);
  };
}

/** Clients with the production timeouts write steadily. Each record must be acknowledged within its bound. */
function takeovers(world: ServiceWorld, load: Load): SimService {
  const { streamNames, concurrentStreamsMax } = load;
  const drawn = drawSettings(world);
  const { run, roles } = new Streams(world, false, {
    ...drawn,
    config: {
      ...drawn.config,
      writerRunsMax: 8_192,
      pendingBytesMax: 2_000,
      segmentBytesMax: 8_000,
      ...load.config,
    },
    client: defaultProxyClientLimits,
    proxy: { idleTimeout: undefined, concurrentStreamsMax },
  });
  run.cluster.heal();
  run.cluster.sessionTimeout = 10 * second;
  run.onDeposed = watchMoves(run);
  const waitBounds = new WaitBounds(run, load.bound);
  const targets = streamNames.map((name) => ({ plan: { name, weight: 1 }, model: run.models.add(name) }));
  const clients: StreamWriterClient[] = [];

  function* writeSteadily(process: StreamProcess): Task<void> {
    for (const name of streamNames) yield* process.store.create(name);
    const client = new StreamWriterClient(process, process.name, { withdraws: false });
    clients.push(client);
    const write = (target: Target): void => {
      const since = world.now();
      client.write(target, (result, text) => {
        if (result === "ok" && world.now() <= waitBounds.deadline(process.host.process.id, since)) return;
        const what = `a record of ${process.name} ends with ${result} after ${world.now() - since} microseconds`;
        target.model.fail("stream-rides-through", what, undefined, text);
      });
    };
    while (!run.isFinished) {
      for (const target of load.next(process, targets)) write(target);
      yield* process.sleep(process.draw(load.pauseMax));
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
}

export const streamTakeovers: CreateService = (world) =>
  takeovers(world, {
    streamNames: ["orders", "clicks", "jobs"],
    concurrentStreamsMax: 16,
    bound: bounds.stop,
    next: (process, targets) => {
      const target = process.pick(targets);
      return Array.from({ length: process.pick([1, 1, 3]) }, () => target);
    },
    pauseMax: 150 * millisecond,
  });

/** So many streams for each slot of a proxy that opening all takes over a second, as hundreds do in production. */
export const massTakeovers: CreateService = (world) =>
  takeovers(world, {
    streamNames: Array.from({ length: 36 }, (_, n) => `s${n}`),
    concurrentStreamsMax: 4,
    config: { writeQuorumSize: 3, segmentSpan: 3_600 * second },
    bound: bounds.silence,
    next: (process, targets) => targets.filter(() => process.draw(3) === 0),
    pauseMax: 400 * millisecond,
  });
