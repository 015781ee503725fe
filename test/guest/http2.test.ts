import { expect } from "chai";
import { returnedBy, run } from "./support/run.ts";

describe("simulated HTTP/2 @slow", () => {
  it("destroys a session with an open stream at any moment after its peer has half-closed", async () => {
    const closed = await returnedBy({
      client: async (sim) => {
        const [http2, net] = [await import("node:http2"), await import("node:net")];
        let closed = 0;
        for (let ticks = 0; ticks < 8; ticks++) {
          const server = http2.createServer().listen(80 + ticks);
          const socket = net.connect(80 + ticks).on("error", () => {});
          server.on("connection", (accepted) =>
            server.on("stream", (stream) => {
              const { session } = stream.on("error", () => {}).on("close", () => closed++);
              stream.respond();
              const destroyAfter = (left) =>
                left > 0 ? process.nextTick(destroyAfter, left - 1) : session.destroy();
              accepted.on("end", () => destroyAfter(ticks));
              setTimeout(() => socket.end(), 10);
            }),
          );
          const client = http2.connect("http://localhost", { createConnection: () => socket });
          client
            .on("error", () => {})
            .request({ ":method": "POST" })
            .on("error", () => {});
          await sim.sleep(100);
        }
        return closed;
      },
    });
    expect(closed).to.equal(8);
  });

  it("reports an error thrown under the native library to the simulated process", async () => {
    const { failure } = await run({
      client: async (sim) => {
        const write = () => {
          throw new Error("thrown by the transport");
        };
        const transport = new (await import("node:stream")).Duplex({ read() {}, write });
        (await import("node:http2")).connect("http://localhost", { createConnection: () => transport });
        await sim.sleep(100);
      },
    });
    expect(failure.message).to.equal("The client threw Error: thrown by the transport");
  });
});
