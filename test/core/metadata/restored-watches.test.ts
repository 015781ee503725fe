import { expect } from "chai";
import { ByteReader, ByteWriter } from "#core/base/bytes";
import { errors, eventTypes, operations, permissions } from "#core/metadata/codes";
import { executeRead } from "#core/metadata/reads";
import { paths, pathType, setWatches } from "#core/metadata/records";
import { Watches } from "#core/metadata/watches";

const admin = { scheme: "digest", id: "admin:hash" };
const acl = [{ perms: permissions.all, id: admin }];

/** A client that reconnects, and has seen zxid 5. Only the admin may read the znodes. */
function reconnected(identities) {
  const znodes = new Map([
    ["/changed", { acl, mzxid: 9, pzxid: 9 }],
    ["/unchanged", { acl, mzxid: 1, pzxid: 1 }],
  ]);
  const events: string[] = [];
  const watcher = { identities, event: (type, path) => events.push(`${type} ${path}`) };
  const context = { tree: znodes, watches: new Watches(), watcher, identities };
  const send = (type: number, put: (w: ByteWriter) => void) => {
    const w = new ByteWriter();
    put(w);
    return executeRead(type, context, new ByteReader(w.finish()), new ByteWriter());
  };
  const restore = (kind: string, list: readonly string[]) =>
    send(operations.setWatches2, (w) => {
      setWatches.put(w, {
        relativeZxid: 5n,
        dataWatches: [],
        existWatches: [],
        childWatches: [],
        [kind]: list,
      });
      for (const lasting of ["persistent", "recursive"]) paths.put(w, lasting === kind ? list : []);
    });
  const check = (path: string) => send(operations.checkWatches, (w) => pathType.put(w, { path, type: 3 }));
  const change = (path: string) => context.watches.changed({ kind: "data", path, acl }, 10);
  return { events, watcher, restore, check, change };
}

describe("a restored watch", () => {
  const kinds = {
    dataWatches: eventTypes.dataChanged,
    existWatches: eventTypes.created,
    childWatches: eventTypes.childrenChanged,
  };
  for (const [kind, type] of Object.entries(kinds))
    it(`of ${kind} reports a missed change only to a client that may read the znode`, () => {
      const [owner, other] = [reconnected([admin]), reconnected([])];
      for (const client of [owner, other]) client.restore(kind, ["/changed"]);
      expect([owner.events, other.events]).to.deep.equal([[`${type} /changed`], []]);
    });

  for (const kind of ["dataWatches", "persistent", "recursive"])
    it(`of ${kind} reports a later change only once the client may read the znode`, () => {
      const client = reconnected([]);
      client.restore(kind, ["/changed", "/unchanged"]);
      client.change("/changed");
      client.watcher.identities = [admin];
      client.change("/unchanged");
      expect(client.events).to.deep.equal([`${eventTypes.dataChanged} /unchanged`]);
    });

  it("does not reveal a change by having been consumed", () => {
    const client = reconnected([]);
    client.restore("dataWatches", ["/changed", "/unchanged"]);
    client.change("/changed");
    expect(["/changed", "/unchanged"].map(client.check)).to.deep.equal([errors.noWatcher, errors.noWatcher]);
  });
});
