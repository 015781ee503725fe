import { type Micros, millisecond } from "../../../../core/base/units.ts";
import type { ClientHost, MachineAddress } from "../../../engine/scenario.ts";

const connectEvery: Micros = 150 * millisecond;

/**
 * Opens connections that a node must close: some send a malformed frame, and the others nothing. If the node
 * leaked their slots, it would soon accept no other client.
 */
export class RudeClient {
  private readonly host: ClientHost;
  private readonly nodes: readonly MachineAddress[];
  private connections = 0;
  private isStopped = false;

  constructor(host: ClientHost, nodes: readonly MachineAddress[]) {
    this.host = host;
    this.nodes = nodes;
  }

  start(): void {
    if (this.isStopped) return;
    const { clock, network, random } = this.host;
    const drawn = random.draw("rude", this.connections++);
    const ignore = (): void => undefined;
    const events = { opened: ignore, frame: ignore, drained: ignore, closed: ignore };
    const connection = network.connect(
      this.nodes[drawn % this.nodes.length]?.address ?? "",
      "client",
      events,
    );
    if ((drawn >>> 8) % 2 === 0) connection.send(new Uint8Array((drawn >>> 9) % 16).fill(255));
    clock.at(clock.monotonic() + connectEvery, () => this.start());
  }

  stop(): void {
    this.isStopped = true;
  }
}
