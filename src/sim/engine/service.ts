import type { GroupId, NodeId } from "../../core/base/brand.ts";
import { type Micros, second } from "../../core/base/units.ts";
import type { NodeLimits } from "../../core/node/config.ts";
import type { Competitor, FaultControls } from "../faults/fault-controls.ts";
import type { FaultSettings } from "../faults/settings.ts";
import type { DiskWorld } from "../world/disk.ts";
import type { World } from "../world/world.ts";
import type { Checker } from "./checker.ts";
import type { History } from "./history.ts";
import type { StartForeign } from "./reused-addresses.ts";
import type { CreateNode, MachineAddress, WorkloadWorld } from "./scenario.ts";

/**
 * A simulated service: its kinds of machine, its clients and its invariants. It runs next to the log, or
 * without it. A scenario names the service and gives the number of machines of each kind:
 *
 *     nodes: [3],
 *     roles: { bookie: 4, proxy: [1, 2] },
 *     createService: (world) => new Ledgers(world),
 *
 * Faults affect all machines of a run alike. Each kind has its own budget for data loss.
 */
export interface SimService extends FinalChecks {
  /** The kinds that the scenario names. */
  readonly roles: { readonly [kind: string]: Role };
  /** Properties that are checked on the trace, in addition to the log's. */
  readonly checkers?: readonly Checker[];
  /** What its own clients of a log have seen. The log's checkers examine them at the end. */
  readonly histories?: readonly History[];
  /** The time limit for quiescing. Default: 10 s. */
  readonly restWithin?: Micros;
  /** Client operations acknowledged so far. */
  readonly acked: number;
  /** Starts the clients. All machines have been started. */
  start(): void;
  /** For a service whose checks depend on exactly which faults occur, and when. Called after `start`. */
  injectFaults?(faults: FaultControls): void;
  /** All faults have ended. Clients start no new operations, but may read back what was acknowledged. */
  finish(): void;
  /**
   * Returns an operation that conflicts with work on one of these objects, without starting it. The fault
   * `interleave` runs it while a step of that work is held.
   */
  competitor?(objects: readonly string[]): Competitor | undefined;
}

/** One kind of machine. A machine is named after its kind and number: `bookie0`. */
export interface Role extends FinalChecks {
  /** Creates a machine's process, at every start. The disk is as the previous process left it. */
  readonly createNode: CreateNode;
  /** Lets the fault `reuseAddresses` give the address of such a machine to a server of another cluster. */
  readonly startForeign?: StartForeign;
  /**
   * How many machines of this kind may have lost synced data at the same time, through a wiped disk (`wipe`)
   * or a flipped bit (`corruptLog`). Default 0; see also `groups`. Crashes, power losses, partitions and full disks
   * may affect all machines, even simultaneously.
   */
  readonly harmedMax?: number;
  /** Whether a machine has recovered its lost data, so that another may lose some. Default: never. */
  isWhole?(node: NodeId): boolean;
  /**
   * Raft groups whose voters are the machines of this kind, run as by `coreNode`. The log's checkers also
   * check them, and their logs are corrupted in the same way: only ever on a minority.
   */
  readonly groups?: readonly GroupId[];
  /** The limits of those groups' nodes, if they are not the simulator's small ones. */
  readonly limits?: NodeLimits;
  /** Raft groups of another kind that these machines follow as learners. The log's checkers check them too. */
  readonly observes?: readonly GroupId[];
}

/** How long a service may take to quiesce after its clients and the log's have finished. */
export const quiesceWithin: Micros = 10 * second;

/** The checks on a kind of machine, or on a whole service, after all faults have ended. */
export interface FinalChecks {
  /**
   * Describes the work that is still pending: `bookie2 copies ledger 7`. Undefined once everything has
   * quiesced, which must happen within `restWithin`.
   */
  waitingFor?(): string | undefined;
  /** Called once, after quiescing. Reports violations through `world.fail`. */
  checkEnd?(): void;
}

/** What a service may see of its world. */
export interface ServiceWorld extends WorkloadWorld {
  /** The machines of each kind. `nodes` holds the log's. */
  readonly machines: { readonly [kind: string]: readonly MachineAddress[] };
  /** The requested number of clients. 0 means the service's default. */
  readonly clients: number;
  /** Whether clients should build up more state than usual. */
  readonly hasLargeState: boolean;
  /** Whether applications should often create a new client, and make a burst of calls before it has connected. */
  readonly hasFreshClients: boolean;
  /** Whether some payloads should be as large as the service allows. */
  readonly hasLargePayloads: boolean;
  /** Whether clients should start no operation now. Servers must finish their work without further requests. */
  isIdle(): boolean;
  /**
   * The underlying clocks, network and randomness, for components simulated without machines, such as a
   * `SimEnsemble`.
   */
  readonly world: World<FaultSettings>;
  /**
   * Since when no fault has affected these processes or the links between them, reconnection delays included.
   * Infinity while one does. Checks of progress during faults are based on it.
   */
  undisturbedSince(processes: readonly string[]): Micros;
  /** A machine's disk, for faults that depend on what the service's files mean. */
  diskOf(node: NodeId): DiskWorld;
  /** Kills a machine's process and starts it again, as its supervisor would. Call it from `at`. */
  restart(node: NodeId, how?: "kill" | "power"): void;
  /** Stops a process gracefully. Call it, and `start`, from `at`. */
  shutDown(node: NodeId, exited: (start: () => void) => void): void;
}

/**
 * Creates the service for one run. It may hold state that its machines and clients share: nothing outlives
 * the run.
 */
export type CreateService = (world: ServiceWorld) => SimService;
