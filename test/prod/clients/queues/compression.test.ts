import { deflateSync, gunzipSync } from "node:zlib";
import { expect } from "chai";
import * as fc from "fast-check";
import { requests } from "#core/broker/protocol/codes";
import { decompress } from "#prod/clients/queues/compression";
import { deliveredMessage } from "#prod/servers/broker/proxy/message-format";
import {
  InProcessCluster,
  messageOf,
  queue,
  receiveOf,
} from "../../servers/broker/support/in-process-cluster.ts";

const text = "the original body, ".repeat(4_000);
const [lz4, zstd] = [0x101, 0x201];
const sample = (sysFlag, base64) => ({ sysFlag, body: Buffer.from(base64, "base64") });
/** By the command that compressed the text. */
const samples = {
  lz4: sample(
    lz4,
    "BCJNGGRQCEcBAAD/BHRoZSBvcmlnaW5hbCBib2R5LCATAP///////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////95Qb2R5LCAAAAAAxXamPA==",
  ),
  "lz4 -B4 -BD -BX": sample(
    lz4,
    "BCJNGFRArh4BAAD/BHRoZSBvcmlnaW5hbCBib2R5LCATAP/////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////////VUHRoZSBvo9S8YTIAAAAP+///////////////////////////////////////////////////////8FBvZHksIC4QpyYAAAAAxXamPA==",
  ),
  zstd: sample(zstd, "KLUv/QRY3QAAmHRoZSBvcmlnaW5hbCBib2R5LCABAJVRLJ9hUuTnKQ=="),
  zlib: { sysFlag: 0x301, body: deflateSync(text) },
};

describe("a compressed body", () => {
  for (const [name, { sysFlag, body }] of Object.entries(samples))
    it(`from ${name} is decompressed up to a limit, and never in part`, async () => {
      expect(Buffer.from(decompress({ sysFlag, body }, text.length).plain).toString()).to.equal(text);
      expect(decompress({ sysFlag, body }, text.length - 1)).to.equal(undefined);
      for (let length = 1; length < body.length; length++)
        expect(decompress({ sysFlag, body: body.subarray(0, length) }, text.length)).to.equal(undefined);
      await fc.assert(
        fc.property(fc.nat(body.length - 1), fc.nat(255), (at, byte) => {
          const result = decompress({ sysFlag, body: body.with(at, byte) }, text.length);
          expect(result?.plain.length ?? 0).to.be.at.most(text.length);
        }),
      );
    });

  it("may be empty, but not of an unknown codec", () => {
    for (const empty of [sample(lz4, "BCJNGGRApwAAAAAFXcwC"), sample(zstd, "KLUv/SQAAQAAmenYUQ==")])
      expect(decompress(empty, 10).plain).to.have.length(0);
    expect(decompress({ ...samples.zlib, sysFlag: 0x401 }, text.length)).to.equal(undefined);
  });
});

describe("a gRPC consumer", function () {
  this.timeout(60_000);
  let cluster: InProcessCluster;
  beforeEach(async () => {
    cluster = await new InProcessCluster().start();
    cluster.connect();
  });
  afterEach(() => cluster.stop());
  const messagesIn = async (method, request) =>
    (await cluster.call(method, request)).flatMap(({ message }) => message ?? []);

  it("receives and pulls the original bodies of a remoting producer, with its host", async () => {
    for (const { sysFlag, body } of Object.values(samples))
      cluster.broker.ask(
        requests.sendMessageV2,
        { b: "t", c: "TBW102", d: "1", e: "0", f: String(sysFlag) },
        body,
      );
    const messages = [
      ...(await messagesIn("ReceiveMessage", receiveOf("t"))),
      ...(await messagesIn("PullMessage", { ...queue, offset: 0, batchSize: 8 })),
    ];
    expect(
      messages.map(({ body, systemProperties }) => [`${body}` === text, systemProperties.bornHost]),
    ).to.deep.equal(Array(8).fill([true, "127.0.0.1"]));
    const limits = { sentBytesMax: 10_000, gzipAbove: 10_000, plainBytesMax: text.length };
    for (const stored of cluster.broker.pull("t"))
      expect(gunzipSync(deliveredMessage(stored, { group: "b" }, limits).body).toString()).to.equal(text);
  });

  it("gets the host and the trace context of a gRPC producer", async () => {
    const origin = { bornHost: "app-7", traceContext: "00-0af7-b7ad-01" };
    const message = messageOf("a");
    await cluster.call("SendMessage", {
      messages: [{ ...message, systemProperties: { ...message.systemProperties, ...origin } }],
    });
    const [{ systemProperties, userProperties }] = await messagesIn("ReceiveMessage", receiveOf("t"));
    expect(systemProperties).to.include(origin);
    expect(Object.values(userProperties)).not.to.include("app-7");
  });
});
