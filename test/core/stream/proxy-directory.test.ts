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
});
