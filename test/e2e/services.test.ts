import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { expect } from "chai";
import { requests } from "#core/broker/protocol/codes";
import { RemotingClient } from "#prod/clients/queues/remoting-client";
import { freePort, freePorts } from "../support/free-ports.ts";
import { metricsOfManual, metricsOfPage, type ServerKind } from "../support/metrics-manual.ts";
import { projectRoot } from "../support/sources.ts";
import { eventually } from "./support/cluster.ts";
import { run } from "./support/run.ts";

const program = (name: string): string => path.join(projectRoot, `dist/cli/${name}.js`);

/** A server process with an HTTP port. */
class Server {
  readonly child: ChildProcess;
  readonly exit: Promise<unknown[]>;
  log = "";
  private readonly httpPort: number;

  constructor(httpPort: number, args: readonly string[], env = {}, descriptorsMax?: number) {
    this.httpPort = httpPort;
    const limit = descriptorsMax === undefined ? "" : `ulimit -n ${descriptorsMax}; `;
    this.child = spawn("sh", ["-c", `${limit}exec "$@"`, "sh", process.execPath, ...args], {
      env: { ...process.env, ...env },
    });
    this.exit = once(this.child, "close");
    this.child.stderr?.on("data", (bytes) => {
      this.log += bytes;
    });
  }

  async page(route: string): Promise<string> {
    expect(this.child.exitCode, this.log).to.equal(null);
    const response = await fetch(`http://127.0.0.1:${this.httpPort}${route}`).catch(() => undefined);
    return `${response?.status}\n${await response?.text()}`;
  }

  private async until(what: string, holds: (readiness: string) => boolean): Promise<void> {
    let last = "";
    const look = async () => {
      last = await this.page("/readyz");
      return holds(last) || undefined;
    };
    await eventually(what, look).catch((error) => expect.fail(`${error.message}\n${last}\n${this.log}`));
  }

  ready = () => this.until("ready", (page) => page === '200\n{"ready":true,"reasons":[]}\n');
  notReady = (why: string) => this.until(why, (page) => page.startsWith("503") && page.includes(why));
  logs = (text: string) => this.until(`the log line ${text}`, () => this.log.includes(text));

  async stop(): Promise<void> {
    this.child.kill("SIGTERM");
    expect(await this.exit, this.log).to.deep.equal([0, null]);
  }

  async servesMetricsOf(kind: ServerKind): Promise<string> {
    const page = await this.page("/metrics");
    const manual = metricsOfManual(kind);
    const labelsOf = (name: string) => manual.find((one) => one.name === name)?.labels;
    const served = metricsOfPage(page).map((one) => ({ ...one, labels: one.labels ?? labelsOf(one.name) }));
    expect(served).to.deep.equal(manual);
    return page;
  }
}

/** The tests of each group follow one deployment, which starts its services in the wrong order. */
describe("e2e: the behaviour that all services share", () => {
  const work = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-services-"));
  const running: Server[] = [];
  const start = (...args: ConstructorParameters<typeof Server>): Server => {
    running.push(new Server(...args));
    return running.at(-1) as Server;
  };
  const conf = (name: string, settings: object): string => {
    const file = path.join(work, `${name}.conf`);
    const lines = Object.entries(settings).map(([key, value]) => `${key}=${value}\n`);
    fs.writeFileSync(file, lines.join(""));
    return file;
  };
  const succeeds = async (name: string, ...args: string[]): Promise<string> => {
    const { code, stdout, stderr } = await run(process.execPath, [program(name), ...args]);
    expect(code, stderr).to.equal(0);
    return stdout.toString();
  };
  after(async () => {
    for (const { child } of running) child.kill("SIGKILL");
    await Promise.all(running.map(({ exit }) => exit));
    fs.rmSync(work, { recursive: true, force: true });
  });

  describe("metadata servers, bookies and write proxies", () => {
    let zkServers: string;
    let bookie: Server;
    let proxy: Server;
    let metadata: Server;
    const bookieConf = (name: string, bookiePort: number, codahaleStatsHttpPort = 0): string =>
      conf(name, {
        ...{ zkServers, bookiePort, codahaleStatsHttpPort, advertisedAddress: "127.0.0.1" },
        ...{ journalDirectory: `${work}/${name}/journal`, ledgerDirectories: `${work}/${name}/ledgers` },
      });
    const startProxy = async (zkSessionTimeoutSeconds = 4): Promise<Server> => {
      const [port, httpPort] = await freePorts(2);
      return start(httpPort, [program("dlog"), "writeproxy"], {
        WP_CONF_FILE: conf("proxy", {
          bkcEnsembleSize: 1,
          bkcWriteQuorumSize: 1,
          bkcAckQuorumSize: 1,
          zkSessionTimeoutSeconds,
        }),
        ...{
          WP_NAMESPACE: `distributedlog://${zkServers}/s`,
          WP_SERVICE_PORT: port,
          WP_STATS_PORT: httpPort,
        },
      });
    };

    it("wait for a metadata server, report that, and stop on a signal meanwhile", async () => {
      const [zkPort, port, httpPort, daemonPort] = await freePorts(4);
      zkServers = `127.0.0.1:${zkPort}`;
      const waiting = `waiting for a metadata server at ${zkServers}`;
      const env = { DLOG_PID_DIR: `${work}/pids`, DLOG_LOG_DIR: `${work}/logs` };
      const daemon = (...args: string[]) => run(path.join(projectRoot, "bin/dlog-daemon.sh"), args, { env });
      const started = daemon("start", "bookie", "--conf", bookieConf("daemon", daemonPort));
      try {
        bookie = start(httpPort, [program("dlog"), "bookie", "--conf", bookieConf("bookie", port, httpPort)]);
        proxy = await startProxy();
        const interrupted = await startProxy();
        for (const server of [bookie, proxy, interrupted]) {
          await server.notReady(waiting);
          await server.logs(waiting);
          expect(await server.page("/healthz")).to.equal("200\nok\n");
        }
        await interrupted.stop();
        await bookie.servesMetricsOf("bookie");
        const { code, stdout, stderr } = await started;
        expect(code, stderr).to.equal(0);
        expect(stdout.toString()).to.contain(`bookie is running, but not serving yet: ${waiting}`);
      } finally {
        await started;
        expect((await daemon("stop", "bookie")).stdout.toString()).to.contain("Shutdown completed");
      }
    });

    it("wait until the metadata is formatted and the namespace is bound, and then serve", async () => {
      const httpPort = await freePort();
      const settings = { dataDir: `${work}/zk`, clientPort: zkServers.split(":")[1], httpPort };
      metadata = start(httpPort, [
        program("dlog"),
        "zookeeper",
        conf("zk", { ...settings, logLevel: "warn" }),
      ]);
      await metadata.ready();
      await bookie.notReady("there is no cluster of bookies at /ledgers");
      await proxy.notReady("no bookkeeper is bound");
      await succeeds("dlog", "bkshell", "-conf", `${work}/bookie.conf`, "metaformat", "-n", "-f");
      await bookie.ready();
      const namespace = `distributedlog://${zkServers}/s`;
      await succeeds("dlog", "admin", "bind", "-c", "-f", "-l", "/ledgers", "-s", zkServers, namespace);
      await proxy.ready();
    });

    it("serve the metrics of the manual, and obey logLevel", async () => {
      expect(await metadata.servesMetricsOf("metadata"))
        .to.match(/^quorumlog_metadata_sessions [1-9]/m)
        .and.to.match(/^quorumlog_applied_entries_total\{group="metadata"\} [1-9]/m);
      await bookie.servesMetricsOf("bookie");
      await proxy.servesMetricsOf("writeProxy");
      expect(bookie.log).to.contain('"level":30');
      expect(metadata.log).not.to.contain('"level":30');
    });

    it("stop gracefully with an open segment while the metadata server does not respond", async () => {
      const namespace = ["--namespace", `distributedlog://${zkServers}/s`, "--timeout", "60s"];
      await proxy.stop();
      // The session outlasts the time that a server has to stop.
      proxy = await startProxy(40);
      await proxy.ready();
      await succeeds("quorumlog", "stream", "create", "open", ...namespace);
      await succeeds("quorumlog", "stream", "append", "open", "kept", ...namespace);
      metadata.child.kill("SIGSTOP");
      await proxy.stop().finally(() => metadata.child.kill("SIGCONT"));
      expect(proxy.log).to.contain("stopping without completing every segment");
      proxy = await startProxy();
      await Promise.all([proxy.ready(), bookie.ready()]);
      expect(await succeeds("quorumlog", "stream", "tail", "open", ...namespace)).to.contain("kept");
    });

    it("report the loss of their dependencies", async () => {
      await bookie.stop();
      await proxy.notReady("a record needs 1 bookies; writable: 0");
      await metadata.stop();
      await proxy.notReady("no metadata server responds");
    });

    it("report a lost quorum and the node state", async () => {
      const [httpPort, clientPort, ...peers] = await freePorts(5);
      fs.mkdirSync(`${work}/alone`);
      fs.writeFileSync(`${work}/alone/myid`, "1");
      const servers = Object.fromEntries(peers.map((port, at) => [`server.${at + 1}`, `127.0.0.1:${port}`]));
      const file = conf("alone", { dataDir: `${work}/alone`, clientPort, httpPort, ...servers });
      const alone = start(httpPort, [program("dlog"), "zookeeper", file]);
      await alone.notReady("group metadata has no quorum: cannot reach zk2, zk3");
      await alone.notReady("group metadata is wiped");
      await alone.stop();
    });
  });

  describe("brokers, name servers and gRPC proxies", () => {
    let namesrvAddr: string;
    let address: string;
    let broker: Server;
    let proxy: Server;
    let names: Server;
    const startMq = async (name: string, settings: object): Promise<Server> => {
      const httpPort = await freePort();
      return start(httpPort, [program("mq"), name, "-c", conf(name, { ...settings, httpPort })]);
    };

    it("start without a name server, report that, and become ready once it runs", async () => {
      const [namePort, listenPort, peerPort, grpcServerPort] = await freePorts(4);
      [namesrvAddr, address] = [`127.0.0.1:${namePort}`, `127.0.0.1:${listenPort}`];
      const dLegerPeers = `n0-127.0.0.1:${peerPort}`;
      broker = await startMq("mqbroker", {
        namesrvAddr,
        listenPort,
        dLegerPeers,
        storePathRootDir: `${work}/b`,
      });
      proxy = await startMq("mqproxy", { namesrvAddr, grpcServerPort });
      for (const [server, why] of [
        [broker, `the name server ${namesrvAddr} does not respond`],
        [proxy, `no name server responds at ${namesrvAddr}`],
      ] as const) {
        await server.notReady(why);
        await server.logs(why);
      }
      names = await startMq("mqnamesrv", { listenPort: namePort });
      for (const server of [names, broker, proxy]) await server.ready();
      await broker.logs("resolved after");
    });

    it("serve the metrics of the manual", async () => {
      const client = new RemotingClient();
      const sent = await client.send(
        address,
        requests.sendMessageV2,
        { b: "t", c: "TBW102", e: "0" },
        Buffer.from("x"),
      );
      await client.close();
      expect(sent.code).to.equal(0);
      expect(await broker.servesMetricsOf("broker"))
        .to.contain("\nquorumlog_broker_messages_total 1\n")
        .and.to.contain(`quorumlog_broker_registered{name_server="${namesrvAddr}"} 1\n`);
      expect(await names.servesMetricsOf("nameServer")).to.contain("\nquorumlog_name_server_leaders 1\n");
      await proxy.servesMetricsOf("grpcProxy");
    });

    it("show a broker's node state and disk usage", async () => {
      const status = await succeeds("mq", "mqadmin", "brokerStatus", "-n", namesrvAddr, "-b", address);
      expect(status).to.match(/^nodeState +: member$/m);
      const { blocks, bfree, bavail } = fs.statfsSync(work);
      const list = await succeeds("mq", "mqadmin", "clusterList", "-n", namesrvAddr);
      const space = Number(list.trim().split(/\s+/).at(-2));
      expect(space).to.be.above(0);
      expect(space).to.be.closeTo((blocks - bfree) / (blocks - bfree + bavail), 0.1);
    });

    it("report a lack of file descriptors, and log an internal error before they exit", async () => {
      const faults = path.join(work, "faults.cjs");
      fs.writeFileSync(
        faults,
        `const fs = require("node:fs");
        const open = () => { try { return fs.openSync("/dev/null", "r"); } catch {} };
        process.stdin.once("data", () => {
          while (open() !== undefined);
          process.stdin.once("data", () => { throw new Error("injected"); });
        });`,
      );
      const [listenPort, httpPort] = await freePorts(2);
      const args = ["-r", faults, program("mq"), "mqnamesrv", "-c", conf("faulty", { listenPort, httpPort })];
      const server = start(httpPort, args, {}, 256);
      await server.ready();
      server.child.stdin?.write("exhaust");
      await server.notReady("no file descriptor left");
      server.child.stdin?.write("throw");
      expect(await server.exit).to.deep.equal([70, null]);
      expect(server.log).to.match(/"level":60.*stopped by an internal error: injected/);
    });

    it("survive the signals of log rotation, and report the loss of the last leader", async () => {
      for (const server of [names, broker, proxy]) {
        server.child.kill("SIGHUP");
        await server.logs("SIGHUP: still logging to standard error");
      }
      await broker.stop();
      await proxy.notReady("no broker leader is registered");
      await proxy.stop();
      await names.stop();
    });
  });
});
