import type { Address } from "#core/io/network";
import type { WireNetwork, WireProtocol } from "#core/io/wire";

/** A client that sends raw bytes, without framing. */
export interface RawClient {
  write(bytes: Uint8Array): void;
  /** Sends a FIN and keeps reading. */
  end(): void;
  /** Breaks the connection. */
  reset(): void;
  pause(): void;
  resume(): void;
  /** All bytes received. */
  readonly received: Uint8Array[];
  /** Whether the other end has sent its FIN, or the connection is gone. */
  readonly isOver: boolean;
}

/** Two machines with the port for foreign protocols. */
export interface WireWorld {
  readonly server: WireNetwork;
  readonly client: WireNetwork;
  /** An address of the server, without a port. */
  readonly host: string;
  raw(address: Address, protocol: WireProtocol): RawClient;
  settle(until: () => boolean): Promise<void>;
  pass(micros: number): Promise<void>;
  dispose(): Promise<void>;
}

export type MakeWireWorld = () => Promise<WireWorld>;
