import * as fs from "node:fs";
import * as net from "node:net";
import { expect } from "chai";
import { PlainClient } from "#bench/metadata/plain-client";
import type { ByteWriter } from "#core/base/bytes";
import { openAcl } from "#core/metadata/acl";
import { operations } from "#core/metadata/codes";
import { createRequest, pathType, setDataRequest } from "#core/metadata/records";
import { word } from "#harness/servers/stream-cluster";
import { type TestEnsemble, testEnsemble } from "./support/ensemble.ts";

const randomFrames = Number(process.env["RANDOM_FRAMES"] ?? 5_000);
const mebibyte = 1_024 * 1_024;
/** Request types that a client may send at any time, and some unknown ones. */
const types = [...Object.values(operations).filter((type) => type > 0 && type < 100), -10, 20, 104, 107];

/** Deterministic random integers below `count`. */
function chance(seed: number): (count: number) => number {
  let state = seed;
  return (count) => {
    state = (Math.imul(state, 1_103_515_245) + 12_345) >>> 0;
    return Math.floor((state / 0x1_0000_0000) * count);
  };
}

describe("e2e: a metadata server and clients that misbehave", () => {
  let ensemble: TestEnsemble;
  let port = 0;
  let good: PlainClient;

  before(async () => {
    ensemble = await testEnsemble(1, ["maxClientCnxns=0"]);
    await ensemble.startAll();
    port = ensemble.servers[0]?.port ?? 0;
    good = (await PlainClient.connect({ port, timeOut: 40_000 })).client;
  });
  after(() => ensemble.dispose());

  /** @returns the error code; undefined if the connection closed. */
  const ask = (
    client: PlainClient,
    type: number,
    put: (w: ByteWriter) => void,
  ): Promise<number | undefined> =>
    new Promise((resolve) => client.request(type, put, (reply) => resolve(reply?.err)));
  const set = (client: PlainClient, path: string): Promise<number | undefined> =>
    ask(client, operations.setData, (w) => setDataRequest.put(w, { path, data: null, version: -1 }));

  /** The well-behaved client is still served, on its original connection. */
  const isUnharmed = async (): Promise<void> => {
    expect(await set(good, "/good")).to.equal(0);
    expect(await word(port, "ruok")).to.equal("imok");
  };

  const residentBytes = (): number => {
    const status = fs.readFileSync(`/proc/${ensemble.servers[0]?.child?.pid}/status`, "utf8");
    return Number(/VmRSS:\s+(\d+)/.exec(status)?.[1]) * 1_024;
  };

  it("closes connections that begin with an invalid frame length, and discards partial frames", async () => {
    const request = { path: "/good", data: null, acl: openAcl, flags: 0 };
    expect(await ask(good, operations.create, (w) => createRequest.put(w, request))).to.equal(0);
    for (const bytes of ["7fffffff", "ffffffff", "00100000", "00000000", "0000002c0000"]) {
      const socket = net.connect(port, "127.0.0.1");
      socket.on("error", () => undefined).resume();
      const ended = new Promise((resolve) => socket.once("close", resolve));
      socket.write(Buffer.from(bytes, "hex"));
      if (bytes.length > 8) socket.end();
      await ended;
    }
    await isUnharmed();
  });

  it(`answers each of ${randomFrames} random requests, or closes the connection`, async () => {
    const draw = chance(1);
    let asked = 0;
    let settled = 0;
    while (asked < randomFrames) {
      const { client } = await PlainClient.connect({ port, timeOut: 4_000 });
      const answers: Promise<void>[] = [];
      for (let n = 0; n < 500 && asked < randomFrames; n++) {
        const body = new Uint8Array(draw(60)).map(() => (draw(3) === 0 ? draw(256) : 0));
        const answer = ask(client, types[draw(types.length)] ?? 1, (w) => void w.raw(body));
        answers.push(answer.then(() => void settled++));
        asked += 1;
      }
      await Promise.all(answers);
      await client.disconnect();
    }
    expect(settled).to.equal(randomFrames);
    await isUnharmed();
  });

  it("serves other clients alongside 2,000 idle connections", async () => {
    const before = residentBytes();
    const idle = await Promise.all(
      Array.from(
        { length: 2_000 },
        () =>
          new Promise<net.Socket>((resolve, reject) => {
            const socket = net.connect(port, "127.0.0.1", () => resolve(socket));
            socket.once("error", reject);
          }),
      ),
    );
    await isUnharmed();
    expect(residentBytes() - before).to.be.below(100 * mebibyte);
    for (const socket of idle) socket.on("error", () => undefined).destroy();
    await isUnharmed();
  });

  it("disconnects a client that sets many watches and never reads, without affecting others", async () => {
    const before = residentBytes();
    // Each event contains the path, so they soon exceed what a server buffers for one client.
    const path = `/${"long".repeat(25_000)}`;
    const request = { path, data: null, acl: openAcl, flags: 0 };
    expect(await ask(good, operations.create, (w) => createRequest.put(w, request))).to.equal(0);
    const { client } = await PlainClient.connect({ port, timeOut: 40_000 });
    expect(await ask(client, operations.addWatch, (w) => pathType.put(w, { path, type: 0 }))).to.equal(0);
    client.reads = false;
    for (let round = 0; round < 40; round++)
      await Promise.all(Array.from({ length: 20 }, () => set(good, path)));
    await isUnharmed();
    expect(residentBytes() - before).to.be.below(300 * mebibyte);
    client.reads = true;
    await client.ended;
  });
});
