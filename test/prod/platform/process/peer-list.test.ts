import { expect } from "chai";
import { parseNodes, parsePeers } from "#prod/platform/process/peer-list";

describe("the nodes that a client contacts", () => {
  const shown = (text: string): string | undefined =>
    parseNodes(text)
      ?.map(({ node, address, otherwise }) => `${node}@${address}${otherwise ? `|${otherwise.address}` : ""}`)
      .join(" ");

  it("are peers or plain addresses, separated by commas, semicolons or spaces", () => {
    const both = "n0@127.0.0.1:1 n1@[::1]:2";
    for (const text of [
      "n0-127.0.0.1:1;n1-[::1]:2",
      "n0-127.0.0.1:1,n1-[::1]:2;",
      " n0-127.0.0.1:1, n1-[::1]:2 ",
    ])
      expect(shown(text), text).to.equal(both);
    expect(shown("localhost:1,[::1]:2;10.0.0.1:3")).to.equal("@localhost:1 @[::1]:2 @10.0.0.1:3");
  });

  it("a name with a hyphen may be an id and a host, or a host; ids that repeat are hosts", () => {
    expect(shown("n0-db.example.org:1")).to.equal("n0@db.example.org:1|n0-db.example.org:1");
    expect(shown("log-0.log:1,log-1.log:1")).to.equal("@log-0.log:1 @log-1.log:1");
  });

  it("are refused if one is invalid; voters need their ids", () => {
    for (const text of [
      "",
      ";",
      "localhost",
      "localhost:0",
      "localhost:65536",
      "a:1,b",
      "a b:1",
      "http://a:1",
    ])
      expect(shown(text), text).to.equal(undefined);
    expect(parsePeers("localhost:1")).to.equal(undefined);
    expect(parsePeers("n0-127.0.0.1:1,n1-127.0.0.1:2")).to.equal(undefined);
  });
});
