import type { NodeId } from "../../core/base/brand.ts";
import type { AddressTaker } from "../faults/fault-controls.ts";
import type { SimProcess } from "../world/process.ts";
import type { World } from "../world/world.ts";
import type { Machine } from "./machines.ts";
import type { ClientHost, MachineAddress } from "./scenario.ts";

/** Starts a server of another cluster. It listens on `ip`, and receives the connections that are meant for `replaced`. */
export type StartForeign = (host: ClientHost, ip: string, replaced: MachineAddress) => void;

export const addressFaults = { begins: "address-reused", ends: "address-restored" } as const;

interface Kind {
  readonly machines: readonly MachineAddress[];
  readonly startForeign?: StartForeign | undefined;
}

interface Hosts {
  of(node: NodeId): Machine;
  client(): ClientHost;
}

/** The addresses that currently lead to another server than the one that clients expect there. */
export class ReusedAddresses {
  private readonly world: World;
  private readonly hosts: Hosts;
  private readonly kinds = new Map<NodeId, Kind>();
  private readonly reassigned = new Set<NodeId>();

  constructor(world: World, hosts: Hosts) {
    this.world = world;
    this.hosts = hosts;
  }

  addKind(kind: Kind): void {
    for (const { node } of kind.machines) this.kinds.set(node, kind);
  }

  /** Empty unless the machine is a running server. */
  takersOf(node: NodeId): readonly AddressTaker[] {
    const isServing = (id: NodeId): boolean => this.world.network.hasListener(this.hosts.of(id).process);
    const kind = this.kinds.get(node);
    if (kind === undefined || !isServing(node)) return [];
    const siblings = kind.machines.map((other) => other.node).filter((id) => id !== node && isServing(id));
    return kind.startForeign === undefined ? siblings : [...siblings, "foreign"];
  }

  reassign(node: NodeId, taker: AddressTaker): void {
    const { world, hosts } = this;
    const machine = hosts.of(node);
    this.reassigned.add(node);
    world.count(addressFaults.begins);
    world.trace.fault(
      node,
      addressFaults.begins,
      taker === "foreign" ? "a server of another cluster" : taker,
    );
    const process = taker === "foreign" ? this.startForeign(machine) : hosts.of(taker).process;
    world.network.reassign(machine.process, process);
  }

  private startForeign(replaced: MachineAddress): SimProcess {
    const host = this.hosts.client();
    this.kinds.get(replaced.node)?.startForeign?.(host, this.world.network.hostOf(host.process), replaced);
    return host.process;
  }

  restore(node: NodeId): void {
    if (!this.reassigned.delete(node)) return;
    this.world.trace.fault(node, addressFaults.ends, "");
    this.world.network.reassign(this.hosts.of(node).process, undefined);
  }

  restoreAll(): void {
    for (const node of [...this.reassigned]) this.restore(node);
  }
}
