/** Public declarations reach this file, and must not depend on the types of Node.js. */
interface Socket {
  destroy(): this;
  once(event: "close", listener: (hadError: boolean) => void): unknown;
}

/**
 * What one server holds open. A server that shares its process with a test crashes by `halt`, which does what
 * the kernel does for a killed process.
 */
export class Handles {
  /** Once it is set, the server cannot send or write anything, and none of its timers fires. */
  isHalted = false;
  /** A socket is a member until it has emitted `close`. */
  private readonly sockets = new Set<Socket>();
  private readonly closers = new Set<() => unknown>();
  private halted: Promise<unknown> | undefined;

  addSocket(socket: Socket): void {
    this.sockets.add(socket);
    socket.once("close", () => this.sockets.delete(socket));
    if (this.isHalted) socket.destroy();
  }

  /**
   * @param close may return a promise. After `halt`, it is called immediately.
   * @returns a function that closes the handle earlier.
   */
  add(close: () => unknown): () => void {
    if (this.isHalted) close();
    else this.closers.add(close);
    return () => {
      if (this.closers.delete(close)) close();
    };
  }

  /** Takes effect immediately, and resolves once everything is closed. */
  async halt(): Promise<void> {
    if (!this.isHalted) {
      this.isHalted = true;
      // Sockets go first, so that a listener that closes cannot send a last message.
      const sockets = [...this.sockets].map(
        (one) => new Promise((done) => one.destroy().once("close", done)),
      );
      const closers = [...this.closers];
      this.closers.clear();
      this.halted = Promise.all([...sockets, ...closers.map((close) => close())]);
    }
    await this.halted;
  }
}
