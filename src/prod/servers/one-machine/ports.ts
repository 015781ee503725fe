import * as net from "node:net";

export const local = (port: number): string => `127.0.0.1:${port}`;

/** Listens on a port of the loopback interface. @returns a function that frees it; undefined if it is in use. */
export function occupy(port: number): Promise<(() => Promise<void>) | undefined> {
  return new Promise((resolve) => {
    const server = net.createServer((socket) => socket.destroy());
    server.on("error", () => resolve(undefined));
    server.listen({ port, host: "127.0.0.1", exclusive: true }, () =>
      resolve(() => new Promise((done) => server.close(() => done()))),
    );
  });
}

/** Whether a server could listen on a port of the loopback interface now. */
export async function isFree(port: number): Promise<boolean> {
  const free = await occupy(port);
  await free?.();
  return free !== undefined;
}
