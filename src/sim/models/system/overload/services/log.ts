import { groupId } from "../../../../../core/base/brand.ts";
import { entryBodyBytesMax } from "../../../../../core/base/entry.ts";
import { wait } from "../../../../../core/base/task.ts";
import { second } from "../../../../../core/base/units.ts";
import { Client } from "../../../../../core/client/client.ts";
import { clientConfig } from "../../../../../core/client/client-config.ts";
import type { ClientHost } from "../../../../engine/scenario.ts";
import { coreNode } from "../../../log/core-node.ts";
import { type CreateLoadedService, nodeLimits, outcomeOf } from "../loaded-service.ts";
import { type Mark, marksIn } from "../marks.ts";

const group = groupId("log");
const timeout = 5 * second;
/** Longer than the slowest lookup of a client. */
const firstCallTimeout = 15 * second;

export const loadedLog: CreateLoadedService = (world, { connectsLazily }) => {
  const clientOn = (host: ClientHost): Client =>
    new Client(clientConfig({ group, peers: world.machines["log"] ?? [], name: host.name }), host);
  return {
    roles: {
      log: {
        createNode: (spec, ports) => coreNode(spec, ports, undefined, nodeLimits),
        groups: [group],
        limits: nodeLimits,
      },
    },
    group,
    timeout,
    hasDeadlines: true,
    copiesSent: 2,
    bodyBytesMax: entryBodyBytesMax,
    *connect(host) {
      const client = clientOn(host);
      if (!connectsLazily) yield* wait((done) => client.readIndex({ timeout, target: "leader" }, done));
      return {
        hasSpaceFor: (body) => client.hasSpaceFor([body]),
        write: (body, timeout, done) =>
          void client.append([body], { timeout }, (error) => done(outcomeOf(error))),
      };
    },
    *readBack(host) {
      const client = clientOn(host);
      const last = yield* wait<number>((done) => client.readIndex({ timeout: firstCallTimeout }, done));
      const marks: Mark[] = [];
      yield* wait<void>((done) => {
        const tail = client.tail(
          "first",
          {},
          {
            entries: (batch, next) => {
              for (const { body } of batch) marks.push(...marksIn(body));
              if (next <= last) return;
              tail.close();
              client.close(done);
            },
            failed: (error) => done(error, undefined),
          },
        );
      });
      return marks;
    },
  };
};
