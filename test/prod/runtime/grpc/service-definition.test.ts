import * as fs from "node:fs";
import * as path from "node:path";
import type { MethodDefinition, ServiceDefinition } from "@grpc/grpc-js";
import { loadSync } from "@grpc/proto-loader";
import { expect } from "chai";
import { protoSources } from "#prod/proto/sources";
import { loadService } from "#prod/runtime/grpc/service-definition";
import { projectRoot } from "../../../support/sources.ts";

type AnyMethod = MethodDefinition<object, object>;

/** Messages with every kind of field that the services have. */
const messages: readonly (readonly [file: string, service: string, method: string, message: object])[] = [
  ["quorumlog", "quorumlog.v1.Log", "Append", { group: "default", data: Buffer.from("x"), session: 2 ** 40 }],
  ["quorumlog", "quorumlog.v1.Log", "Tail", { from: 7, follow: true }],
  ["health", "grpc.health.v1.Health", "Check", { service: "quorumlog.v1.Log" }],
  [
    "rocketmq",
    "apache.rocketmq.v2.MessagingService",
    "SendMessage",
    { messages: [{ topic: { name: "T" }, userProperties: { a: "b" }, systemProperties: { queueId: 3 } }] },
  ],
];

describe("a service of a .proto file", () => {
  const options = { longs: Number, enums: String, defaults: true, oneofs: true } as const;

  it("is embedded unchanged by the build", () => {
    for (const [file, text] of Object.entries(protoSources))
      expect(text).to.equal(fs.readFileSync(path.join(projectRoot, `src/prod/proto/${file}.proto`), "utf8"));
  });

  for (const [file, name, method, message] of messages)
    it(`${name}: has the methods that gRPC's own loader finds, and reads and writes ${method} as it does`, () => {
      const proto = path.join(projectRoot, `src/prod/proto/${file}.proto`);
      const own = loadService(file, name, options);
      const other = loadSync(proto, options)[name] as ServiceDefinition;
      const shape = (service: ServiceDefinition): object[] =>
        Object.entries(service).map(
          ([key, { path: place, requestStream, responseStream, originalName }]) => ({
            key,
            place,
            requestStream,
            responseStream,
            originalName,
          }),
        );
      expect(shape(own)).to.deep.equal(shape(other));
      const [ours, theirs] = [own[method] as AnyMethod, other[method] as AnyMethod];
      const bytes = ours.requestSerialize(message);
      expect(bytes.equals(theirs.requestSerialize(message))).to.equal(true);
      expect(bytes.length).to.be.greaterThan(2);
      expect(ours.requestDeserialize(bytes)).to.deep.equal(theirs.requestDeserialize(bytes));
      const empty = Buffer.alloc(0);
      expect(ours.responseDeserialize(empty)).to.deep.equal(theirs.responseDeserialize(empty));
    });
});
