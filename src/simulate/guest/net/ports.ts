import type { Address, Listener } from "../../../core/io/network.ts";
import type { SimConnection } from "../../../sim/world/connection.ts";
import { anyProtocol } from "../../../sim/world/network.ts";
import type { Guest } from "../guest.ts";
import { type SocketAddress, TcpStream } from "./stream.ts";

const firstEphemeralPort = 32_768;
const ephemeralPorts = 28_000;

export function socketAddress(address: string, port: number): SocketAddress {
  return { address, family: address.includes(":") ? "IPv6" : "IPv4", port };
}

function loopbackOf(address: string): string | undefined {
  if (address.startsWith("127.") || address === "0.0.0.0") return "127.0.0.1";
  return address === "::1" || address === "::" ? "::1" : undefined;
}

/** One host's TCP ports, as addresses of the simulated network. */
export class Ports {
  private readonly guest: Guest;
  private readonly streams = new Set<TcpStream>();
  private ephemeral: number;
  private lastFreePort = 0;

  constructor(guest: Guest) {
    this.guest = guest;
    this.ephemeral = guest.draw() % ephemeralPorts;
  }

  freePort(): number {
    const port = firstEphemeralPort + (this.ephemeral++ % ephemeralPorts);
    this.lastFreePort = port;
    return this.isTaken(socketAddress("::", port)) ? this.freePort() : port;
  }

  isLocal(address: string): boolean {
    return address === this.guest.host.ip || loopbackOf(address) !== undefined;
  }

  isTaken(local: SocketAddress): boolean {
    const { network } = this.guest.host.world;
    return this.interfacesOf(local).some(([, address]) => network.isListening(address));
  }

  /** @param accept called in a turn of the guest. */
  listen(local: SocketAddress, accept: (stream: TcpStream, remote: SocketAddress) => void): Listener {
    const { guest } = this;
    const { world, process } = guest.host;
    const listeners = this.interfacesOf(local).map(([ip, address]) => {
      // An IPv6 socket sees IPv4 addresses in their mapped form.
      const seen = (one: string): string =>
        local.family === "IPv6" && !one.includes(":") ? `::ffff:${one}` : one;
      const onConnection = (connection: SimConnection): TcpStream["pipe"] => {
        const stream = this.track(
          new TcpStream(guest, socketAddress(seen(ip), local.port), () => connection),
        );
        const from = TcpStream.peerOf(connection)?.local;
        const remote = from?.address ?? world.network.hostOf(connection.link.to);
        guest.turn(() => accept(stream, socketAddress(seen(remote), from?.port ?? firstEphemeralPort)));
        return stream.pipe;
      };
      world.network.claimAddress(address, process);
      return world.network.listen(process, address, onConnection, () => undefined, anyProtocol);
    });
    const isReachable = listeners.length > 1 || local.address === guest.host.ip;
    if (isReachable && local.port !== this.lastFreePort)
      guest.host.timeline.listenedOnFixedPort(guest.host.name, local.port);
    guest.events.listening(local.port, isReachable);
    return {
      close: () => {
        for (const listener of listeners) listener.close();
      },
    };
  }

  connect(remote: SocketAddress, localPort: number = this.freePort()): TcpStream {
    const { guest } = this;
    const { world, process, peers, ip, timeline, name } = guest.host;
    const target = remote.address.replace(/^::ffff:/, "");
    const loopback = loopbackOf(target);
    const address =
      loopback === undefined ? `${target}:${remote.port}` : this.loopbackAddress(loopback, remote.port);
    // A machine owns all its ports, whether or not a process listens on them.
    const machine =
      loopback === undefined ? [...peers.values()].find((one) => one.ip === target)?.process : process;
    if (machine !== undefined) world.network.claimAddress(address, machine);
    timeline.dialled(name);
    const local = socketAddress(loopback ?? ip, localPort);
    return this.track(
      new TcpStream(guest, local, (pipe) => world.network.connect(process, address, anyProtocol, pipe)),
    );
  }

  onExit(): void {
    for (const stream of this.streams) stream.onExit();
  }

  private track(stream: TcpStream): TcpStream {
    // Pruning only at powers of two keeps its cost constant per connection.
    const { size } = this.streams;
    if ((size & (size - 1)) === 0)
      for (const old of this.streams) if (old.pipe.isOver) this.streams.delete(old);
    this.streams.add(stream);
    return stream;
  }

  /** The IP addresses that a socket is bound to, each with its address in the simulated network. */
  private interfacesOf({ address, port }: SocketAddress): (readonly [string, Address])[] {
    const { ip } = this.guest.host;
    const wildcards: Record<string, string[]> = {
      "0.0.0.0": [ip, "127.0.0.1"],
      "::": [ip, "127.0.0.1", "::1"],
    };
    const ips = wildcards[address] ?? [loopbackOf(address) ?? ip];
    return ips.map((one) => [one, one === ip ? `${ip}:${port}` : this.loopbackAddress(one, port)]);
  }

  /** An address that no other host can dial. */
  private loopbackAddress(loopback: string, port: number): Address {
    return `${this.guest.host.ip}:${port}/${loopback}`;
  }
}
