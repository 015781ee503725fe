/** Makes a metadata session return an earlier version of a ledger's znode until its next sync. */
export function lagUntilSync(metadata, znode): void {
  const [get, sync] = [metadata.get.bind(metadata), metadata.sync.bind(metadata)];
  metadata.get = (path, done, watch) =>
    get(path, /\/L\d{4}$/.test(path) ? (error) => done(error, znode) : done, watch);
  metadata.sync = (path, done) => {
    metadata.get = get;
    sync(path, done);
  };
}
