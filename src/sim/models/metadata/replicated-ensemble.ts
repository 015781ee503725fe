import type { Micros } from "../../../core/base/units.ts";
import type { Application, Command } from "../../../core/commitlog/application.ts";
import { isMetadataFault, type MetadataOperation } from "../../../core/io/metadata.ts";
import type { Address } from "../../../core/io/network.ts";
import { defaultMetadataLimits } from "../../../core/metadata/limits.ts";
import { MetadataState } from "../../../core/metadata/state.ts";
import type { Tree } from "../../../core/metadata/tree.ts";
import type { ZnodeView } from "../../../core/metadata/znode.ts";
import type { MachineAddress } from "../../engine/scenario.ts";
import type { Role } from "../../engine/service.ts";
import type { EnsembleView } from "./ensemble.ts";
import { clientAddress, metadataGroup, metadataServer } from "./servers.ts";
import type { SessionHost } from "./session-client.ts";
import { WireMetadata } from "./wire-metadata.ts";

/**
 * Complete metadata servers under another service. Followers lag, and elections and session expiry are the
 * real ones. Checkers see the committed state: each entry as soon as the first server applies it.
 */
export class ReplicatedEnsemble implements EnsembleView {
  readonly role: Role = {
    createNode: (spec, ports) => metadataServer(spec, ports, (state) => this.observed(state)),
    groups: [metadataGroup],
  };
  /** The shortest timeout that the servers grant. */
  readonly sessionTimeout: Micros = defaultMetadataLimits.sessionTimeoutMin;
  private readonly servers: readonly Address[];
  private readonly committed = new MetadataState();
  private readonly observers: ((path: string) => void)[] = [];

  constructor(machines: readonly MachineAddress[]) {
    this.servers = machines.map(({ address }) => clientAddress(address));
    const ignore = (): void => undefined;
    this.committed.listener = {
      changed: (changes) => {
        for (const changed of this.observers) for (const { path } of changes) changed(path);
      },
      ended: ignore,
      connected: ignore,
      answered: ignore,
      restored: ignore,
      passed: ignore,
    };
  }

  get tree(): Tree {
    return this.committed.tree;
  }

  view(path: string): ZnodeView | undefined {
    return this.tree.view(path);
  }

  observe(changed: (path: string) => void): void {
    this.observers.push(changed);
  }

  connect(host: SessionHost): WireMetadata {
    return new WireMetadata(host, this.servers, this.sessionTimeout);
  }

  /** Creates the persistent znodes of `source` in one transaction, which is repeated until it has committed. */
  load(host: SessionHost, source: EnsembleView, done: () => void): void {
    const creates = [...source.tree.entries()]
      .filter(([path]) => this.view(path) === undefined)
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([path, { data }]): MetadataOperation => {
        return { type: "create", path, data: data ?? new Uint8Array(0), kind: "persistent" };
      });
    const metadata = this.connect(host);
    const attempt = (): void =>
      metadata.multi(creates, (error) => {
        if (error !== undefined && !isMetadataFault(error, "node-exists")) return attempt();
        metadata.close(() => undefined);
        done();
      });
    attempt();
  }

  private observed(state: MetadataState): Application {
    return {
      apply: (command: Command) => {
        if (command.index > this.committed.index) this.committed.apply(command);
        return state.apply(command);
      },
      whyNotAppendable: (body) => state.whyNotAppendable(body),
      snapshot: () => state.snapshot(),
      restore: (chunks) => state.restore(chunks),
      restorer: () => state.restorer(),
    };
  }
}
