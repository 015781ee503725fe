import { expect } from "chai";
import { ServerList } from "#core/metadata/server-list";

/** A list that follows an ensemble. `publish` answers its read, and fires the watch of that read. */
function following(configured: string[], port: "plain" | "secure" = "plain") {
  const list = new ServerList(configured, 0);
  const reads = [];
  const listeners = [];
  list.follow(
    {
      get: (_, done, watch) => reads.push({ done, watch }),
      onSession: (listener) => listeners.push(listener),
    },
    port,
  );
  const connected = (): void => listeners[0]("connected");
  const publish = (...lines: string[]): void => {
    const { done, watch } = reads.pop();
    done(undefined, { data: Buffer.from(lines.join("\n")) });
    watch();
  };
  connected();
  return { list, reads, publish, connected };
}

describe("a ZooKeeper client's list of servers", () => {
  it("tries the other configured addresses before discovered ones, after every lost connection", () => {
    const { list, publish, connected } = following(["nat:1", "nat:2"]);
    publish("zk1,a:1,", "zk2,b:1,");
    for (const expected of ["nat:1", "nat:2", "nat:1"]) {
      expect(list.next()).to.equal(expected);
      connected();
    }
    expect([list.next(), list.next(), list.next(), list.next()]).to.deep.equal([
      "nat:2",
      "a:1",
      "b:1",
      "nat:1",
    ]);
  });

  it("forgets removed members, but keeps a configured one as the last resort", () => {
    const { list, publish } = following(["a:1"]);
    publish("zk1,a:1,", "zk2,b:1,");
    publish("zk3,c:1,");
    expect(list.addresses).to.deep.equal(["c:1", "a:1"]);
  });

  it("uses only valid ports of its own kind, and remembers those that a restarted server does not know yet", () => {
    const { list, publish } = following(["a:2"], "secure");
    publish("zk1,a:1,a:2", "zk2,b:1,b:2");
    publish("zk1,a:1,a:2", "zk2", "zk3,c:1,", "zk4,,d:70000", "");
    expect(list.addresses).to.deep.equal(["a:2", "b:2"]);
  });

  it("has one read or watch at a time, and asks a server without a list again after it reconnects", () => {
    const { reads, connected } = following(["a:1"]);
    connected();
    reads.pop().done(new Error("no-node"));
    expect(reads).to.have.length(0);
    connected();
    expect(reads).to.have.length(1);
  });
});
