import * as http2 from "node:http2";
import { expect } from "chai";
import { mebibyte } from "#core/base/units";
import {
  InProcessCluster,
  messagingService,
  receiveOf,
} from "../../servers/broker/support/in-process-cluster.ts";
import { OneNode } from "../../support/one-node.ts";
import { appendOf, connected, framed, RawCall, tailOf } from "../../support/raw-calls.ts";

const body = Buffer.alloc(3 * mebibyte);

/** Starts a call and stops reading at its first large chunk. @returns undefined if the server refused it. */
function stalled(call: RawCall, request: Buffer): Promise<RawCall | undefined> {
  call.stream.end(request);
  return new Promise((resolve) => {
    void call.closed.then(() => resolve(undefined));
    call.stream.on("data", () => {
      if (call.bytes < 1_000) return;
      call.stream.pause();
      resolve(call);
    });
  });
}

async function cancel(call: RawCall | undefined): Promise<void> {
  call?.stream.close(http2.constants.NGHTTP2_CANCEL);
  call?.stream.resume();
  await call?.closed;
}

describe("unsent responses of a gRPC connection", function () {
  this.timeout(60_000);
  const ends: (() => unknown)[] = [];
  afterEach(async () => {
    for (const end of ends.splice(0).reverse()) await end();
  });

  it("no longer count on the log's port once their calls are cancelled @slow", async () => {
    const node = await OneNode.start();
    ends.push(() => node.stop());
    const session = await connected(node.port);
    ends.push(() => session.destroy());
    const append = new RawCall(session, "Append");
    append.stream.end(appendOf(body));
    await append.closed;
    for (let n = 0; n < 30; n++) {
      const call = await stalled(new RawCall(session, "Tail"), tailOf(0, false));
      expect(call, `call ${n}`).not.to.equal(undefined);
      await cancel(call);
    }
  });

  it("are limited to 64 MiB on RocketMQ's gRPC proxy, until their calls are cancelled", async () => {
    const cluster = await new InProcessCluster().start();
    ends.push(() => cluster.stop());
    const session = await connected(Number(cluster.addresses.endpoint.split(":")[1]));
    ends.push(() => session.destroy());
    cluster.broker.send("t", body.toString());
    const { path, requestSerialize } = messagingService.ReceiveMessage;
    const receive = (group: string) =>
      stalled(new RawCall(session, "", { ":path": path }), framed(requestSerialize(receiveOf("t", group))));
    const calls: (RawCall | undefined)[] = [];
    for (let n = 0; n < 25; n++) calls.push(await receive(`g${n}`));
    expect(calls.indexOf(undefined)).to.equal(22);
    await Promise.all(calls.map(cancel));
    // A round trip, so that the server has seen the cancellations.
    await new Promise((resolve) => session.ping(resolve));
    expect(await receive("later")).not.to.equal(undefined);
  });
});
