import { second } from "../../../../core/base/units.ts";
import { Client } from "../../../../core/client/client.ts";
import { clientConfig } from "../../../../core/client/client-config.ts";
import { encodeEntry } from "../../../../core/metadata/log-entry.ts";
import type { ClientHost, MachineAddress } from "../../../engine/scenario.ts";
import type { Fail } from "../monitor/violations.ts";
import { metadataGroup as group } from "../servers.ts";

const timeout = second;

/** A log client that an operator has pointed at the peer ports by mistake. None of its writes may succeed. */
export class StrayLogClient {
  private readonly host: ClientHost;
  private readonly peers: readonly MachineAddress[];
  private readonly fail: Fail;
  private calls = 0;
  private isEnding = false;

  constructor(host: ClientHost, peers: readonly MachineAddress[], fail: Fail) {
    this.host = host;
    this.peers = peers;
    this.fail = fail;
  }

  start(): void {
    const { clock } = this.host;
    clock.at(clock.monotonic() + 2 * second, () => this.isEnding || this.write());
  }

  end(): void {
    this.isEnding = true;
  }

  /** Each kind of call has only one reason to be refused. */
  private write(): void {
    const { host, peers } = this;
    const kind = (["copied entry", "foreign entry", "trim"] as const)[this.calls++ % 3];
    const name = kind === "copied entry" ? "quorumlog log" : (peers[0]?.node ?? "");
    const client = new Client(clientConfig({ group, peers, name }), host);
    const done = (error: Error | undefined): void => {
      if (error === undefined) this.fail("metadata-state", [], `a peer port accepted a log client's ${kind}`);
      client.close(() => this.start());
    };
    const body =
      kind === "copied entry" ? encodeEntry({ kind: "sync", origin: 0, number: 0 }) : Uint8Array.of(1);
    if (kind === "trim") client.trim(1, { timeout }, done);
    else client.append([body], { timeout }, done);
  }
}
