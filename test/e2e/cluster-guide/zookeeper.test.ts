import { expect } from "chai";
import { guideShell } from "../support/guide-shell.ts";

/** The section "Zookeeper" of DistributedLog's cluster guide, command by command. */
describe("e2e: the cluster guide, Zookeeper", () => {
  const { shell, type } = guideShell();

  it("starts a metadata server from the template", async () => {
    await type(
      "cp distributedlog-service/conf/zookeeper.conf.template distributedlog-service/conf/zookeeper.conf",
    );
    await type("mkdir -p /tmp/data/zookeeper/txlog");
    await type('echo "1" > /tmp/data/zookeeper/myid');
    await type(
      `./distributedlog-service/bin/dlog-daemon.sh start zookeeper \${DL_HOME}/distributedlog-service/conf/zookeeper.conf`,
    );
  });

  it("shows the root in the shell", async () => {
    const output = await shell.pipe("./distributedlog-service/bin/dlog zkshell localhost:2181", ["ls /"]);
    expect(output.output).to.equal(`Connecting to localhost:2181
Welcome to ZooKeeper!
JLine support is disabled

WATCHER::

WatchedEvent state:SyncConnected type:None path:null
[zookeeper]
`);
  });

  it("creates the ledgers root, and accepts other ZooKeeper shell commands", async () => {
    const made = await shell.pipe("./distributedlog-service/bin/dlog zkshell localhost:2181", [
      "create /messaging ''",
      "create /messaging/bookkeeper ''",
      "create /messaging/bookkeeper/ledgers ''",
      "create /messaging 'again'",
      "get /messaging/none",
      "set /messaging 'two words'",
      "get /messaging",
      "nonsense",
      "quit",
      "ls /never",
    ]);
    expect(made.output.split("path:null\n")[1]).to.equal(`Created /messaging
Created /messaging/bookkeeper
Created /messaging/bookkeeper/ledgers
Node already exists: /messaging
Node does not exist: /messaging/none
two words
Command not found: nonsense; \`help\` lists all
`);
    expect(made.code, "that of the last command").to.equal(1);
    const one = await type("./distributedlog-service/bin/dlog zkshell localhost:2181 ls -R /messaging");
    expect(one).to.equal("/messaging\n/messaging/bookkeeper\n/messaging/bookkeeper/ledgers\n");
    const same = await type(
      "./distributedlog-service/bin/dlog zkshell -server localhost:2181 ls -R /messaging",
    );
    expect(same, "as ZooKeeper's shell is told").to.equal(one);
  });

  it("stops the server", async () => {
    expect(
      await type("./distributedlog-service/bin/dlog-daemon.sh stop zookeeper"),
    ).to.equal(`doing stop zookeeper ...
stopping zookeeper
Shutdown is in progress... Please wait...
Shutdown completed.
`);
  });

  it("does not leave a script waiting forever for a stopped server", async () => {
    const output = await shell.pipe("./distributedlog-service/bin/dlog zkshell localhost:2181", ["ls /"]);
    expect(output.output).to.match(/\nno server responds at localhost:2181\n$/);
    expect(output.code).to.equal(69);
  });
});
