import { once } from "node:events";
import * as net from "node:net";
import { setImmediate } from "node:timers/promises";
import { expect } from "chai";
import { remotingProtocol } from "#core/broker/protocol/remoting";
import { WireStream } from "#core/wire/wire-stream";
import { hostMicros, Turns } from "#prod/platform/process/turn";
import { bufferLimits } from "#prod/platform/wire/frame-stream";
import { SocketPipe } from "#prod/platform/wire/socket-pipe";

const range = (length) => Array.from({ length }, (_, at) => at);

async function socketPair() {
  const server = net.createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const socket = net.connect({ port: server.address().port, host: "127.0.0.1", allowHalfOpen: true });
  const [[peer]] = await Promise.all([once(server, "connection"), once(socket, "connect")]);
  server.close();
  return { socket, peer };
}

describe("a socket pipe", () => {
  const frames = 50;
  const timeSlice = 2_000;

  /** Sends numbered frames and a FIN at once, to an owner for which each frame takes a whole time slice. */
  async function flooded(onFrame) {
    const { socket, peer } = await socketPair();
    const pipe = new SocketPipe(socket, new Turns(), timeSlice);
    const stream = new WireStream(pipe, true, { protocol: remotingProtocol, limits: bufferLimits.client });
    const numbers = [];
    const ended = new Promise((resolve) =>
      stream.accept({
        frame(frame) {
          numbers.push(frame[7]);
          for (const until = hostMicros() + timeSlice; hostMicros() <= until;);
          onFrame(stream, numbers.length);
        },
        ended() {
          resolve([...numbers]);
          stream.close();
        },
        closed() {},
      }),
    );
    pipe.attach(stream);
    peer.end(Uint8Array.from(range(frames).flatMap((at) => [0, 0, 0, 8, 0, 0, 0, 0, 0, 0, 0, at])));
    return { stream, numbers, ended };
  }

  it("lets the event loop run after each time slice, and delivers every frame before the end", async () => {
    let [inIteration, most] = [0, 0];
    const { ended } = await flooded(() => {
      if (inIteration === 0) void setImmediate().then(() => (inIteration = 0));
      most = Math.max(most, ++inIteration);
    });
    expect(await ended).to.deep.equal(range(frames));
    expect(most).to.equal(1);
  });

  it("stays paused after it has yielded, until its owner resumes it", async () => {
    const { stream, numbers, ended } = await flooded((own, count) => {
      if (count === 1) queueMicrotask(() => own.pause());
    });
    while (numbers.length === 0) await setImmediate();
    for (let iteration = 0; iteration < 20; iteration++) await setImmediate();
    expect(numbers).to.deep.equal([0]);
    stream.resume();
    expect(await ended).to.deep.equal(range(frames));
  });

  it("does not reuse the buffer of a write that is still queued", async () => {
    const { socket, peer } = await socketPair();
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
