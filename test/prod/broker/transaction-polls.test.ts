import { setImmediate as nextTurn } from "node:timers/promises";
import { expect } from "chai";
import { requests, responseCodes } from "#core/broker/protocol/codes";
import { GrpcTransactions } from "#prod/broker/proxy/grpc-transactions";

describe("a proxy's polls for transaction checks", () => {
  it("prefer a restarted producer once it has decided a transaction", async () => {
    const polls = [];
    const routes = {
      routes: async () => [{ name: "group" }],
      sendToLeader: (_topic, _route, { code, fields }) =>
        new Promise((respond) => {
          if (code === requests.pollTransactionChecks) polls.push(fields.transactional);
          else respond({ code: fields.msgId === "known" ? responseCodes.success : responseCodes.notFound });
        }),
    };
    const transactions = new GrpcTransactions(routes, (error) => expect.fail(error));
    const topic = { name: "orders" };
    const commit = (messageId) =>
      transactions.end({ topic, messageId, transactionId: "group:1", resolution: 1 }, "restarted");
    transactions.announced({ client: "restarted", isReady: () => true, mayPublish: () => true }, [topic]);
    await nextTurn();
    await commit("unknown");
    expect(polls).to.deep.equal(["false"]);
    await commit("known");
    expect(polls).to.deep.equal(["false", "true"]);
    transactions.stop();
  });
});
