import { setImmediate as nextTurn } from "node:timers/promises";
import { expect } from "chai";
import { requests, responseCodes } from "#core/broker/protocol/codes";
import { GrpcTransactions } from "#prod/servers/broker/proxy/grpc-transactions";

/** A proxy whose polls stay open until the test answers them. `open` has them in the order of their arrival. */
function withOpenPolls() {
  const open = [];
  const routes = {
    routes: async () => [{ name: "group" }],
    sendToLeader: (_topic, _route, { caller }) => new Promise((respond) => open.push({ caller, respond })),
  };
  const transactions = new GrpcTransactions(routes, (error) => expect.fail(error));
  return {
    transactions,
    polledClients: () => open.map(({ caller }) => caller),
    connect(client) {
      const session = { client, caller: client, isReady: () => true, mayPublish: () => true };
      transactions.announced(session, [{ name: "orders" }]);
      return session;
    },
    async answerOldest(code) {
      open.shift().respond({ code });
      await nextTurn();
    },
  };
}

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

  it("serve four producers at a time, and pass a turn on when its producer disconnects", async () => {
    const { transactions, polledClients, connect, answerOldest } = withOpenPolls();
    const [first] = ["a", "b", "c", "d", "e", "f"].map(connect);
    await nextTurn();
    expect(polledClients()).to.deep.equal(["a", "b", "c", "d"]);
    transactions.closed(first);
    await answerOldest(responseCodes.pullNotFound);
    expect(polledClients()).to.deep.equal(["b", "c", "d", "e"]);
    transactions.stop();
  });

  it("are repeated immediately after an answer, but not after a failure", async () => {
    const { transactions, polledClients, connect, answerOldest } = withOpenPolls();
    connect("a");
    await nextTurn();
    await answerOldest(responseCodes.pullNotFound);
    expect(polledClients()).to.deep.equal(["a"]);
    await answerOldest(responseCodes.forbidden);
    expect(polledClients()).to.deep.equal([]);
    transactions.stop();
  });

  it("end with the last producer of a topic, and start again with the next", async () => {
    const { transactions, polledClients, connect, answerOldest } = withOpenPolls();
    const first = connect("a");
    await nextTurn();
    transactions.closed(first);
    await answerOldest(responseCodes.pullNotFound);
    expect(polledClients()).to.deep.equal([]);
    connect("b");
    await nextTurn();
    expect(polledClients()).to.deep.equal(["b"]);
    transactions.stop();
  });
});
