import { expect } from "chai";
import { ProxyDirectory } from "#core/stream/proxy-directory";

describe("a client's choice of a write proxy", () => {
  it("spreads similar names evenly over similar addresses", () => {
    for (const count of [2, 3, 5, 7])
      for (const addressOf of [(n) => `127.0.0.1:${7001 + n}`, (n) => `proxy-${n}.example:7000`]) {
        const directory = new ProxyDirectory({ monotonic: () => 0 });
        directory.addresses = Array.from({ length: count }, (_, n) => addressOf(n));
        const owners = Array.from({ length: 400 * count }, (_, n) => directory.pick(`s-${n}`, () => true));
        for (const address of directory.addresses)
          expect(owners.filter((owner) => owner === address).length, address).to.be.within(330, 470);
      }
  });

  it("takes turns among refusing proxies at its longest pause, and then returns to the preferred one", () => {
    let now = 0;
    const directory = new ProxyDirectory({ monotonic: () => now });
    directory.addresses = ["a:1", "b:1", "c:1", "d:1"];
    const tried = directory.addresses.map(() => {
      const address = directory.pick("s", () => true);
      directory.recordFailure(address, false);
      now += 1_000_000;
      return address;
    });
    expect(tried).to.have.members(directory.addresses);
    directory.recordFailure(tried[0], false);
    now += 2_000_000;
    expect(directory.pick("s", () => true)).to.equal(tried[0]);
  });

  it("sends a new stream past a proxy that is refusing others", () => {
    const directory = new ProxyDirectory({ monotonic: () => 0 });
    directory.addresses = ["a:1", "b:1"];
    const preferred = directory.pick("s", () => true);
    directory.recordFailure(preferred, false);
    expect(directory.pick("s", () => true)).not.to.equal(preferred);
  });
});
