import { expect } from "chai";
import { serversPath } from "#core/metadata/server-list";
import { Watches, watchModes } from "#core/metadata/watches";

describe("a watch on the list of servers", () => {
  it("must name it, because the list is not part of the tree", () => {
    const watches = new Watches();
    const events = [];
    const watcher = (name) => ({ identities: [], event: (_, path) => events.push(`${name} ${path}`) });
    const acl = [{ perms: 1, id: { scheme: "world", id: "anyone" } }];
    watches.addPersistent("/", watcher("recursive"), watchModes.recursive);
    watches.add("data", serversPath, watcher("direct"));
    for (const path of [serversPath, "/zookeeper/config"]) watches.changed({ kind: "data", path, acl }, -1);
    expect(events).to.deep.equal([`direct ${serversPath}`, "recursive /zookeeper/config"]);
  });
});
