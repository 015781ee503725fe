import { expect } from "chai";
import { passed, run, runRequest } from "./support/run.ts";

/** Ends with open streams in both directions, whose writes wait for flow control. */
const client = async (sim) => {
  const http2 = await import("node:http2");
  const fill = (stream) => stream.on("error", () => undefined).write(Buffer.alloc(300_000));
  const server = http2.createServer().listen(80);
  server.on("stream", (stream) => {
    stream.respond();
    fill(stream);
  });
  fill(http2.connect("http://localhost").request({ ":method": "POST" }));
  new MessageChannel().port1.on("message", () => undefined);
  (await import("node:vm")).runInNewContext("(async () => body)()", { body: new Response("a").body });
  await sim.sleep(100);
};

describe("a finished run @slow", () => {
  it("is not kept in memory by its open HTTP/2 streams, ports or contexts", async () => {
    const realmsAfter = async (runs: number): Promise<number> => {
      for (let n = 0; n < runs; n++) passed(await run({ client }));
      return await runRequest("realms");
    };
    const before = await realmsAfter(2);
    expect(await realmsAfter(4)).to.be.at.most(before + 1);
  });
});
