import { expect } from "chai";
import * as fc from "fast-check";
import { requests } from "#core/broker/protocol/codes";
import { propertiesOf } from "#core/broker/protocol/message";
import { decodeCommand, encodeCommand, noBody } from "#core/broker/protocol/remoting";
import type { WireConnection } from "#core/io/wire";
import { NameServer } from "#core/name-server/name-server";

const bytes = (hex: string): Uint8Array => new Uint8Array(Buffer.from(hex, "hex"));

describe("RocketMQ's remoting protocol", () => {
  it("decodes headers in both formats, and reports invalid ones", () => {
    // GET_ROUTEINFO_BY_TOPIC of TopicTest, as a client of 5.3.3 sends it in binary, without the frame's length.
    const binary = bytes(
      "0100004900690001df000000040000000000000000000000340005746f70696300000009546f7069635465737400166163636570745374616e646172644a736f6e4f6e6c790000000474727565",
    );
    const sender = { language: "JAVA", version: 479 };
    const wanted = { ...sender, code: 105, opaque: 4, isResponse: false, isOneWay: false, remark: undefined };
    const fields = { topic: "TopicTest", acceptStandardJsonOnly: "true" };
    expect(decodeCommand(binary)).to.deep.equal({ ...wanted, fields, body: noBody });
    const command = { ...wanted, fields, body: new Uint8Array([1, 2, 3]) };
    expect(decodeCommand(encodeCommand(command))).to.deep.equal(command);
    for (const nonsense of ["", "00", "0000ffff", "000000027b7d", "05000000", "010000020000"])
      expect(() => decodeCommand(bytes(nonsense)), nonsense)
        .to.throw()
        .with.property("code", "malformed-frame");
  });

  it("writes a header exactly as JSON.stringify does", async () => {
    const text = fc.string({ unit: fc.constantFrom("a", '"', "\\", "\u0001", "€", "\ud800") });
    const parts = { code: fc.integer(), opaque: fc.integer(), fields: fc.dictionary(text, text) };
    await fc.assert(
      fc.property(
        fc.record(parts),
        fc.option(text, { nil: undefined }),
        ({ code, opaque, fields }, remark) => {
          const frame = encodeCommand({
            code,
            opaque,
            isResponse: true,
            isOneWay: false,
            remark,
            fields,
            body: noBody,
          });
          const header = { code, extFields: fields, flag: 1, language: "JAVA", opaque, remark };
          expect(Buffer.from(frame.subarray(4)).toString()).to.equal(
            JSON.stringify({ ...header, serializeTypeCurrentRPC: "JSON", version: 479 }),
          );
        },
      ),
    );
  });

  it("splits each property at its first separator, and skips parts without one", async () => {
    const texts = fc.string({ unit: fc.constantFrom("a", "b", "\u0001", "\u0002"), maxLength: 20 });
    await fc.assert(
      fc.property(texts, (properties) => {
        const parts = properties.split("\u0002").map((part) => part.split("\u0001"));
        const pairs = parts
          .filter(({ length }) => length > 1)
          .map(([name, ...rest]) => [name, rest.join("\u0001")]);
        expect(propertiesOf(properties)).to.deep.equal(new Map(pairs));
      }),
    );
  });

  it("keeps one leader per group, and unregisters brokers when their connections close", () => {
    const service = new NameServer({ clock: { monotonic: () => 0 } });
    const open = () => {
      let output: Uint8Array = noBody;
      const connection = {
        send: (frame: Uint8Array) => {
          output = frame;
          return true;
        },
        close: () => undefined,
        resume: () => undefined,
        refusal: () => undefined,
      } as unknown as WireConnection;
      const events = service.accept(connection);
      const ask = (code: number, fields = {}, body = noBody) => {
        events.frame(encodeCommand({ code, opaque: 1, isResponse: false, isOneWay: false, fields, body }));
        return new TextDecoder().decode(decodeCommand(output).body);
      };
      return { ask, events };
    };
    const register = (port: number, id: number, term = 1) => {
      const broker = open();
      const dataVersion = { stateVersion: term };
      const topics = { topicConfigSerializeWrapper: { topicConfigTable: {}, dataVersion } };
      const fields = { brokerName: "g", clusterName: "c", brokerAddr: `h:${port}`, brokerId: `${id}` };
      broker.ask(requests.registerBroker, fields, new TextEncoder().encode(JSON.stringify(topics)));
      return broker;
    };
    const old = register(1, 0);
    const follower = register(2, 2);
    const { ask } = open();
    expect(ask(requests.getClusterInfo)).to.contain('"brokerAddrs":{0:"h:1",2:"h:2"}');
    register(3, 0, 5);
    register(4, 0, 4);
    expect(ask(requests.getClusterInfo)).to.contain('"brokerAddrs":{0:"h:3",2:"h:2"}');
    old.events.closed("closed");
    expect(ask(requests.getClusterInfo)).to.contain('"brokerAddrs":{0:"h:3",2:"h:2"}');
    follower.events.ended();
    expect(ask(requests.getClusterInfo), "its process has ended").to.contain('"brokerAddrs":{0:"h:3"}');
    expect(ask(requests.getClusterInfo)).to.match(/"clusterAddrTable":\{"c":\["g"\]\}\}$/);
  });
});
