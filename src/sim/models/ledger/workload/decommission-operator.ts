import { runTask, type Task, wait } from "../../../../core/base/task.ts";
import { type Micros, second } from "../../../../core/base/units.ts";
import { hasAction, type ObjectEvent } from "../../../../core/io/events.ts";
import { MetadataFault } from "../../../../core/io/metadata.ts";
import { pause } from "../../../../core/io/pause.ts";
import type { WireNetwork } from "../../../../core/io/wire.ts";
import { enrolledBookies } from "../../../../core/ledger/admin/cookies.ts";
import { decommission } from "../../../../core/ledger/admin/decommission.ts";
import { noValidCookie } from "../../../../core/ledger/bookie/identity/metadata-verdict.ts";
import { Bookies } from "../../../../core/ledger/client/bookies.ts";
import type { ClientContext } from "../../../../core/ledger/client/context.ts";
import { LedgerFault } from "../../../../core/ledger/fault.ts";
import { LedgerStore } from "../../../../core/ledger/metadata/ledger-store.ts";
import { decommissioningPath, setSwitch } from "../../../../core/ledger/metadata/switches.ts";
import type { ServiceFault } from "../../../engine/service-fault.ts";
import { type BookieObserver, type BookieProcess, repair } from "../bookies.ts";
import { watchCopies } from "../monitor/copy-monitor.ts";
import type { ReplacementMonitor } from "../monitor/replacement-monitor.ts";
import type { Workload } from "./ledger-client.ts";

const patience: Micros = 4 * second;

/** A share that the command has copied off the current bookie. */
interface Move {
  readonly ledgerId: bigint;
  readonly first: number;
  readonly last: number;
  readonly index: number;
  readonly at: Micros;
}

/**
 * Decommissions one bookie after another, as `bkshell decommissionbookie` does. When that succeeds it erases the
 * bookie's disk and starts it as a new bookie. When it fails, the operator repeats it or cancels it.
 *
 * - `decommissioned-holds-nothing`: no entry that the metadata places on a decommissioned bookie was stored there.
 * - `copy-is-read-back`: before it succeeds, the command reads the copies of all its attempts once more.
 */
export class DecommissionOperator implements BookieObserver {
  private readonly fault: ServiceFault;
  private readonly workload: Workload;
  private readonly processes = new Map<string, BookieProcess>();
  /** The bookie that is being decommissioned, and whether its disk is to be erased. */
  private current: { readonly id: string; isGone: boolean } | undefined;

  private readonly replacements: ReplacementMonitor;
  private moves: Move[] = [];

  constructor(workload: Workload, replacements: ReplacementMonitor) {
    this.replacements = replacements;
    this.workload = workload;
    this.fault = workload.cluster.fault("decommission");
  }

  booted(bookie: BookieProcess): void {
    const { id, machine, monitor } = bookie;
    const { cluster } = this.workload;
    this.processes.set(id, bookie);
    if (this.current?.id !== id || !this.current.isGone) return;
    cluster.world.diskOf(machine).tree.wipe();
    monitor.isLeaving = false;
    cluster.loseDisk(id);
    this.current = undefined;
  }

  refused({ id }: BookieProcess, error: Error): boolean {
    return this.current?.id === id && error.message.includes(noValidCookie);
  }

  start(): void {
    const { cluster, limits } = this.workload;
    const host = cluster.world.client();
    const { clock, random } = host;
    const wire: WireNetwork = {
      listen: (...on) => host.wire.listen(...on),
      connect: watchCopies(cluster, host),
    };
    const events = {
      emit: (event: ObjectEvent): void => {
        host.events.emit(event);
        if (hasAction(event, "has re-replicated a fragment of")) this.noteMove(event);
      },
    };
    const metadata = cluster.metadata(host);
    const bookies = new Bookies({ clock, random, network: wire, metadata, events }, cluster.root, limits);
    const store = new LedgerStore(metadata, cluster.root, "hierarchical");
    runTask(this.run({ clock, bookies, store, limits, events, writers: new Set() }), (error) => {
      if (error !== undefined) throw error;
    });
  }

  private *run(context: ClientContext): Task<void> {
    const { cluster } = this.workload;
    while (this.fault.isActive || this.current !== undefined) {
      yield* pause(context.clock, this.fault.pause);
      const { choose, draw } = this.fault.next();
      if (this.current === undefined) {
        const id = choose(cluster.bookieIds);
        const isEnrolled = id !== undefined && this.processes.get(id)?.node.bookie !== undefined;
        this.moves = [];
        this.current = isEnrolled ? { id, isGone: false } : undefined;
      }
      if (this.current === undefined || this.current.isGone) continue;
      try {
        yield* this.attempt(context, this.current, cluster.areFaultsOver || draw("cancel", 3) === 0);
      } catch (error) {
        if (!(error instanceof MetadataFault || error instanceof LedgerFault)) throw error;
      }
    }
  }

  private *attempt(
    context: ClientContext,
    current: { id: string; isGone: boolean },
    cancels: boolean,
  ): Task<void> {
    const { cluster } = this.workload;
    const { world } = cluster;
    const { id } = current;
    const monitor = cluster.watch(id);
    // The response to the last step of an earlier attempt may have been lost. A stale read can miss the cookie too.
    yield* wait<void>((done) => context.store.port.sync(cluster.root, done));
    if ((yield* enrolledBookies(context.store)).includes(id)) {
      if (cancels && monitor.isLeaving) {
        yield* setSwitch(context.store.port, cluster.root, decommissioningPath(id), false);
        this.current = undefined;
        return;
      }
      monitor.isLeaving = true;
      const { remaining } = yield* decommission(context, id, { ...repair, patience });
      if (remaining.size > 0) return;
      this.checkReadBack();
    }
    this.checkHoldsNothing(id);
    this.fault.struck();
    current.isGone = true;
    const { machine } = this.processes.get(id) as BookieProcess;
    // The bookie runs on for a while, and must take nothing new.
    world.at(world.now() + (world.draw("decommission.stop", world.now()) % (2 * second)), () => {
      if (this.current !== current) return;
      this.checkHoldsNothing(id);
      world.restart(machine);
    });
  }

  private ensembleAt(ledgerId: bigint, first: number): readonly string[] {
    return (
      this.workload.registry.of(ledgerId)?.fragments.find(({ firstEntryId }) => firstEntryId === first)
        ?.bookies ?? []
    );
  }

  private noteMove({ about: [name = ""], values = {} }: ObjectEvent): void {
    const ledgerId = BigInt(name.slice("ledger ".length));
    const [first, last] = [Number(values["first"]), Number(values["last"])];
    const index = this.ensembleAt(ledgerId, first).indexOf(String(values["lost"]));
    this.moves.push({ ledgerId, first, last, index, at: this.workload.cluster.world.now() });
  }

  private checkReadBack(): void {
    for (const { ledgerId, first, last, index, at } of this.moves) {
      const bookie = this.ensembleAt(ledgerId, first)[index];
      for (let entryId = first; bookie !== undefined && entryId <= last; entryId++)
        if (this.workload.registry.isPlacedOn(bookie, { ledgerId, entryId }))
          this.replacements.checkServedSince(at, bookie, { ledgerId, entryId });
    }
  }

  private checkHoldsNothing(id: string): void {
    const { cluster, registry } = this.workload;
    const monitor = cluster.watch(id);
    const held = registry.heldBy(id)[0];
    if (held === undefined) return;
    const what = `is decommissioned, but entry ${held.entryId} of ledger ${held.ledgerId} depends on it`;
    monitor.fail("decommissioned-holds-nothing", what, held.ledgerId);
  }

  waitingFor(): string | undefined {
    return this.current && `the decommissioning of ${this.current.id} has not ended`;
  }
}
