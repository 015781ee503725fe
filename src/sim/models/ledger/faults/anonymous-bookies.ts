import { runTask, type Task, wait } from "../../../../core/base/task.ts";
import { type Micros, millisecond, second } from "../../../../core/base/units.ts";
import { anyVersion } from "../../../../core/io/metadata.ts";
import type { Listener } from "../../../../core/io/network.ts";
import { Bookies } from "../../../../core/ledger/client/bookies.ts";
import { defaultLedgerClientLimits } from "../../../../core/ledger/client/limits.ts";
import { formatCluster } from "../../../../core/ledger/metadata/cluster.ts";
import { encodeBookieService } from "../../../../core/ledger/metadata/registration.ts";
import { unlessMissing } from "../../../../core/ledger/metadata/unless-missing.ts";
import { bookieProtocol, decodeRequest, encodeResponse } from "../../../../core/ledger/protocol/frames.ts";
import type { BookieResponse } from "../../../../core/ledger/protocol/response.ts";
import { type Dice, processDice } from "../../../engine/dice.ts";
import type { ClientHost } from "../../../engine/scenario.ts";
import { SimEnsemble } from "../../metadata/ensemble.ts";
import { SimMetadata } from "../../metadata/sim-metadata.ts";
import type { LedgerCluster } from "../ledger-cluster.ts";

const root = "/anonymous";
const ids = ["a", "b", "c"];
const ports = [3181, 3182, 3183];
/** Ample time for a client to learn of a changed registration. */
const settleTime: Micros = 200 * millisecond;
/** Network faults may fail a few requests in a row. With their pauses, these outlast a burst of resets. */
const attemptsMax = 7;

/**
 * A separate cluster of bookies that do not state their identity, like Apache's. They stop, with or without
 * leaving their registration behind, and start at each other's addresses.
 *
 * - `right-server`: once a bookie is registered, a client never takes its responses for another's. A bookie whose
 *   address is unambiguous stays reachable, even while the metadata is not.
 */
export class AnonymousBookies {
  private readonly cluster: LedgerCluster;
  private readonly host: ClientHost;
  private readonly ip: string;
  private readonly dice: Dice;
  private readonly metadata: SimMetadata;
  private readonly clientMetadata: SimMetadata;
  private readonly client: Bookies;
  private readonly running = new Map<string, { readonly port: number; readonly listener: Listener }>();
  private readonly registeredPorts = new Map<string, number>();

  constructor(cluster: LedgerCluster) {
    const { world } = cluster;
    const ensemble = new SimEnsemble(world.world, {
      latencyMin: 200,
      latencyMax: 3 * millisecond,
      breakEvery: 0,
    });
    this.cluster = cluster;
    this.host = world.client();
    this.ip = world.world.network.hostOf(this.host.process);
    this.dice = processDice(this.host, "anonymous-bookies");
    this.metadata = new SimMetadata(ensemble, this.host.process, this.host.clock);
    const { clock, random, wire, process } = world.client();
    for (const spared of [this.host.process, process]) world.world.steps.exempt(spared);
    this.clientMetadata = new SimMetadata(ensemble, process, clock);
    const limits = { ...defaultLedgerClientLimits, linkIdleMax: 2 * settleTime };
    this.client = new Bookies({ clock, random, network: wire, metadata: this.clientMetadata }, root, limits);
  }

  start(): void {
    runTask(this.run(), (error) => {
      if (error !== undefined) throw error;
      this.client.close();
    });
  }

  private *run(): Task<void> {
    yield* formatCluster(this.metadata, root, { layout: "hierarchical", instanceId: "anonymous" });
    const fault = this.cluster.fault("anonymousBookies");
    while (fault.isActive) {
      const id = this.dice.pick(ids);
      if (fault.strikes()) yield* this.running.has(id) ? this.stopBookie(id) : this.startBookie(id);
      yield* this.pause(settleTime);
      for (const other of ids) yield* this.check(other);
      if (this.isReachable(id) && this.dice.oneIn(8)) yield* this.checkWithoutMetadata(id);
    }
  }

  private *startBookie(id: string): Task<void> {
    const taken = [...this.running.values()].map(({ port }) => port);
    const port = this.dice.pick(ports.filter((candidate) => !taken.includes(candidate)));
    yield* wait<string>((done) => {
      const listener = this.host.wire.listen(
        { address: `${this.ip}:${port}`, protocol: bookieProtocol, connectionsMax: 100 },
        (connection) => ({
          frame: (frame) => {
            const { txnId } = decodeRequest(frame);
            connection.send(encodeResponse({ type: "bookie-info", txnId, status: "EOK", report: id }));
          },
          drained: () => undefined,
          ended: () => connection.close(),
          closed: () => undefined,
        }),
        done,
      );
      this.running.set(id, { port, listener });
    });
    // Nothing reveals a wrong bookie yet. The client must drop these connections later.
    if (this.dice.oneIn(2)) for (const other of ids) yield* this.responderFor(other);
    yield* this.unregister(id);
    const endpoints = [{ id: "bookie", host: this.ip, port, protocol: "bookie-rpc" }];
    const data = encodeBookieService({ endpoints, properties: [] });
    yield* wait<string>((done) => this.metadata.create(`${root}/available/${id}`, data, "ephemeral", done));
    this.registeredPorts.set(id, port);
  }

  private *stopBookie(id: string): Task<void> {
    this.running.get(id)?.listener.close();
    this.running.delete(id);
    if (this.dice.oneIn(2)) yield* this.unregister(id);
  }

  private *unregister(id: string): Task<void> {
    yield* unlessMissing<void>((done) => this.metadata.remove(`${root}/available/${id}`, anyVersion, done));
    this.registeredPorts.delete(id);
  }

  private isReachable(id: string): boolean {
    const port = this.running.get(id)?.port;
    return [...this.registeredPorts.values()].filter((other) => other === port).length === 1;
  }

  private *checkWithoutMetadata(id: string): Task<void> {
    this.clientMetadata.partitioned = true;
    // Long enough for the idle connection to close.
    yield* this.pause(4 * settleTime);
    yield* this.check(id);
    this.clientMetadata.partitioned = false;
    for (let isConnected = false; !isConnected; yield* this.pause(settleTime))
      isConnected = yield* wait<boolean>((done) =>
        this.clientMetadata.sync(root, (error) => done(undefined, error === undefined)),
      );
  }

  private *check(id: string): Task<void> {
    for (let attempt = 0; attempt < attemptsMax; attempt++) {
      const responder = yield* this.responderFor(id);
      if (responder === id) return;
      if (responder !== undefined)
        return this.fail("safety", id, `a response of bookie ${responder} counts for`);
      if (!this.isReachable(id)) return;
      if (attempt > 0) yield* this.pause(settleTime);
    }
    this.fail("liveness", id, "a client does not use the registered address of");
  }

  private *responderFor(id: string): Task<string | undefined> {
    const response = yield* wait<BookieResponse | undefined>((done) =>
      this.client.sendRequest(id, { type: "bookie-info" }, 3 * second, (result) => done(undefined, result)),
    );
    return response?.type === "bookie-info" ? response.report : undefined;
  }

  private pause(span: Micros): Task<void> {
    const { clock } = this.host;
    return wait<void>((done) => void clock.at(clock.monotonic() + span, () => done(undefined, undefined)));
  }

  private fail(kind: "safety" | "liveness", id: string, what: string): void {
    const message = `${what} bookie ${id}`;
    this.cluster.world.fail({
      checker: "right-server",
      kind,
      message,
      explanation: "",
      about: [`bookie ${id}`],
    });
  }
}
