import { once } from "node:events";
import * as net from "node:net";
import { setImmediate } from "node:timers/promises";
import { expect } from "chai";
import { Turns } from "#prod/base/turn";
import { SocketPipe } from "#prod/wire/socket-pipe";

describe("a socket pipe", () => {
  it("does not reuse the buffer of a write that is still queued", async () => {
    const server = net.createServer().listen(0, "127.0.0.1");
    await once(server, "listening");
    const socket = net.connect((server.address() as net.AddressInfo).port, "127.0.0.1");
    const [[peer]] = await Promise.all([once(server, "connection"), once(socket, "connect")]);
    server.close();
    const pipe = new SocketPipe(socket, new Turns());
    const written: Uint8Array[] = [];
    // The peer does not read yet, so the first writes complete at once and the later ones are queued.
    while (socket.writableLength < 500_000) {
      const pieces = Array<Uint8Array>(32).fill(new Uint8Array(4_000).fill(written.length / 32));
      written.push(...pieces);
      pipe.write(pieces);
      await setImmediate();
    }
    pipe.end();
    const received = Buffer.concat(await (peer as net.Socket).toArray());
    socket.destroy();
    expect(received.equals(Buffer.concat(written))).to.equal(true);
  });
});
