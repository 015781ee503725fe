import * as net from "node:net";

/** Forwards TCP connections to a port of this machine, and loses data on request. */
export class Relay {
  port = 0;
  /** While true, all data is lost, and the connections stay open. */
  isCut = false;
  /** The next request that contains this text is delivered, and its response replaced by a disconnection. */
  loseResponseTo: string | undefined;
  private readonly sockets = new Set<net.Socket>();
  private readonly server: net.Server;

  constructor(target: number) {
    this.server = net.createServer((near) => {
      const far = net.connect(target, "127.0.0.1");
      let isDoomed = false;
      near.on("data", (chunk) => {
        if (this.loseResponseTo !== undefined && chunk.includes(this.loseResponseTo))
          [isDoomed, this.loseResponseTo] = [true, undefined];
        if (!this.isCut) far.write(chunk);
      });
      far.on("data", (chunk) => (isDoomed ? near.destroy() : this.isCut || near.write(chunk)));
      for (const [one, other] of [
        [near, far],
        [far, near],
      ]) {
        this.sockets.add(one);
        one.setNoDelay(true).on("error", () => undefined);
        one.on("close", () => this.sockets.delete(one) && (this.isCut || other.end()));
      }
    });
  }

  async listen(): Promise<this> {
    await new Promise<void>((resolve) => this.server.listen(0, "127.0.0.1", resolve));
    this.port = (this.server.address() as net.AddressInfo).port;
    return this;
  }

  /** Closes the connections that have lost data, as TCP would. */
  heal(): void {
    this.isCut = false;
    for (const socket of this.sockets) socket.destroy();
  }

  close(): void {
    this.heal();
    this.server.close();
  }
}
