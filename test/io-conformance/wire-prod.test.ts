import * as net from "node:net";
import type { Listener } from "#core/io/network";
import type { WireNetwork } from "#core/io/wire";
import { Turns } from "#prod/platform/process/turn";
import { WireTcp } from "#prod/platform/wire/wire-tcp";
import { wireSuite } from "./wire.suite.ts";
import type { RawClient, WireWorld } from "./wire-world.ts";

const patienceMs = 8_000;

function plainClient(socket: net.Socket): RawClient {
  const received: Uint8Array[] = [];
  let isOver = false;
  const over = (): void => {
    isOver = true;
  };
  socket.on("data", (chunk: Uint8Array) => received.push(chunk));
  socket.on("end", over).on("close", over).on("error", over);
  return {
    write: (bytes) => void socket.write(bytes),
    end: () => void socket.end(),
    reset: () => void socket.resetAndDestroy(),
    pause: () => void socket.pause(),
    resume: () => void socket.resume(),
    received,
    get isOver() {
      return isOver;
    },
  };
}

async function real(): Promise<WireWorld> {
  const opened: { close(): void }[] = [];
  const sockets: net.Socket[] = [];
  const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));
  const network = (): WireNetwork => {
    const tcp = new WireTcp({ turns: new Turns() });
    return {
      listen: (...call): Listener => {
        const listener = tcp.listen(...call);
        opened.push(listener);
        return listener;
      },
      connect: (...call) => {
        const connection = tcp.connect(...call);
        opened.push(connection);
        return connection;
      },
    };
  };
  return {
    server: network(),
    client: network(),
    host: "127.0.0.1",
    raw(address) {
      const port = Number(address.split(":")[1]);
      const socket = net.connect({ host: "127.0.0.1", port, allowHalfOpen: true, noDelay: true });
      sockets.push(socket);
      return plainClient(socket);
    },
    async settle(until) {
      const limit = performance.now() + patienceMs;
      while (!until()) {
        if (performance.now() > limit) throw new Error("it did not happen");
        await sleep(1);
      }
    },
    pass: (micros) => sleep(micros / 1_000),
    async dispose() {
      for (const one of opened) one.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}

describe("io-conformance: real", () => wireSuite(real));
