import { expect } from "chai";
import { Tree } from "#core/metadata/tree";
import type { Znode } from "#core/metadata/znode";
import { differencesIn } from "#prod/maintenance/import-zookeeper/unsupported";

function warningsFor(fields: Partial<Znode>): string {
  const tree = Tree.fresh();
  tree.put("/a", { ...(tree.get("/") as Znode), ...fields });
  return differencesIn(tree).join("\n");
}

describe("the warnings of an import", () => {
  it("name the setting that a large znode needs, or the limit that it exceeds", () => {
    expect(warningsFor({ data: new Uint8Array(1_000_000) })).to.equal("");
    expect(warningsFor({ data: new Uint8Array(2_000_000) })).to.match(/raise jute\.maxbuffer.*\/a/);
    expect(warningsFor({ data: new Uint8Array(5_000_000) })).to.match(/not written again/);
  });

  it("name the setting that an ACL scheme needs", () => {
    const forScheme = (scheme: string): string =>
      warningsFor({ acl: [{ perms: 1, id: { scheme, id: "u" } }] });
    expect(forScheme("digest")).to.equal("");
    expect(forScheme("sasl")).to.include("java.security.auth.login.config");
    expect(forScheme("x509")).to.include("authProvider.x509");
    expect(forScheme("key")).to.include("no client can authenticate");
  });
});
