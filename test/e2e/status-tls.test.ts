import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import * as fs from "node:fs";
import { get } from "node:https";
import * as os from "node:os";
import * as path from "node:path";
import { expect } from "chai";
import { writeConfig } from "#harness/config-file";
import { retry, stopOwned } from "#harness/processes";
import { Processes } from "#harness/servers/processes";
import type { Overview } from "#operate/inspect/diagnose/overview";
import { readLogin } from "#prod/platform/tls/jaas";
import { freePorts } from "../support/free-ports.ts";
import { program } from "./support/cluster.ts";
import { jsonOf, quorumlog } from "./support/run.ts";

describe("e2e: quorumlog status and console with TLS and a login", () => {
  const children: ChildProcess[] = [];
  let directory = "";
  let seeds: string[] = [];
  const file = (name: string): string => path.join(directory, name);
  const tlsOf = (name: string): string[] => [
    ...["--tls-ca", file("ca.pem"), "--tls-cert", file(`${name}.pem`), "--tls-key", file(`${name}-key.pem`)],
  ];
  const succeed = async (...args: string[]): Promise<Overview> => {
    const result = await quorumlog(args, { timeoutMs: 90_000 });
    expect(result.code, `${result.stdout}${result.stderr}`).to.equal(0);
    return args.includes("--json") ? jsonOf(result) : undefined;
  };

  let processes: Processes;

  before(async () => {
    processes = Processes.temporary("commands");
    directory = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-status-"));
    const [log, http, metadata, bookie, proxy, names, broker, raft, grpc] = await freePorts(9);
    const at = (port: number): string => `127.0.0.1:${port}`;
    seeds = [log, metadata, names].map(at);
    await succeed("certs", "--out", directory, "--stream-cluster", "127.0.0.1");
    await succeed("certs", "--out", directory, "--peers", `n0-${at(log)}`);
    const serve = (role: string, node: string, keys: object, ...flags: string[]): void => {
      const tls = { tlsCa: file("ca.pem"), tlsCert: file(`${node}.pem`), tlsKey: file(`${node}-key.pem`) };
      const config = writeConfig(file(`${role}.conf`), { ...keys, ...tls });
      children.push(
        spawn(process.execPath, [program, "serve", role, "--config", config, ...flags], { stdio: "ignore" }),
      );
    };
    const login = { zkLoginFile: file("login.jaas"), zkEnableSecurity: true, clusterTls: "all" };
    const namespace = `distributedlog://${at(metadata)}/some/where`;
    const alone = (port: number, name: string): object => ({
      dLegerPeers: `n0-${at(port)}`,
      dLegerSelfId: "n0",
      storePathRootDir: file(name),
    });
    serve("log", "n0", { ...alone(log, "log"), httpPort: http });
    serve("metadata", "zk1", {
      dataDir: file("metadata"),
      secureClientPort: metadata,
      secureClientPortAddress: "127.0.0.1",
      "java.security.auth.login.config": file("users.jaas"),
    });
    serve("bookie", "bookie1", {
      ...{
        ...login,
        zkServers: at(metadata),
        zkLedgersRootPath: "/else/where",
        advertisedAddress: "127.0.0.1",
      },
      ...{ bookiePort: bookie, journalDirectory: file("journal"), ledgerDirectories: file("ledgers") },
    });
    const single = { bkcEnsembleSize: 1, bkcWriteQuorumSize: 1, bkcAckQuorumSize: 1 };
    serve(
      "write-proxy",
      "proxy1",
      { ...login, ...single },
      "--namespace",
      namespace,
      "--port",
      `${proxy}`,
      "--http-port",
      "0",
    );
    serve("name-server", "proxy1", {}, "--port", `${names}`);
    serve("broker", "n0", {
      ...alone(raft, "broker"),
      listenPort: broker,
      namesrvAddr: at(names),
      vipChannelEnabled: false,
    });
    serve("broker-proxy", "proxy1", {}, "--name-server", at(names), "--port", `${grpc}`);
    const admin = [
      ...tlsOf("client-admin"),
      "--login",
      file("login.jaas"),
      "--zk-enable-security",
      "--root",
      "/else/where",
      "--timeout",
      "60s",
    ];
    await succeed("ledger", "format", "--metadata", at(metadata), ...admin);
    await succeed("namespace", "create", namespace, ...admin);
  });
  after(async () => {
    await Promise.all(children.map(stopOwned));
    fs.rmSync(directory, { recursive: true, force: true });
    await processes.dispose();
  });

  it("finds all seven kinds of server with a reader's certificate", async () => {
    const check = async (): Promise<void> => {
      const { services } = await succeed(
        "status",
        ...seeds,
        ...tlsOf("client-reader"),
        "--login",
        file("login.jaas"),
        "--json",
      );
      expect(services.map(({ servers }) => servers.length)).to.deep.equal([1, 1, 1, 1, 1, 1, 1]);
    };
    await retry("the cluster is not healthy", check);
  });

  it("serves the console beyond loopback only with HTTPS and a login, and shows what its credentials allow", async () => {
    const https = ["--https-cert", file("n0.pem"), "--https-key", file("n0-key.pem")];
    expect((await quorumlog(["console", ...seeds, "--host", "0.0.0.0", ...https])).code).to.equal(78);
    const server = processes.background([
      "quorumlog",
      "console",
      ...seeds,
      ...tlsOf("client-reader"),
      "--port",
      "0",
      "--timeout",
      "30s",
      ...https,
      "--users",
      file("users.jaas"),
      "--json",
    ]);
    try {
      const { url } = await server.nextJson<{ url: string }>();
      const { user, password } = readLogin(file("login.jaas"));
      const status = async (path: string, options: object = {}): Promise<number> => {
        const trust = {
          ca: fs.readFileSync(file("ca.pem")),
          checkServerIdentity: () => undefined,
          agent: false,
        };
        const [response] = await once(
          get(url + path, { ...trust, auth: `${user}:${password}`, ...options }),
          "response",
        );
        return response.resume().statusCode;
      };
      expect(await status("api/live", { auth: `${user}:wrong` })).to.equal(401);
      expect(await status("api/live", { headers: { host: "other.example" } })).to.equal(403);
      for (const view of ["log", "topics", "znodes"])
        expect(await status(`api/page/${view}`), view).to.equal(200);
      expect(await status("api/page/znodes?path=/else/where")).to.equal(403);
    } finally {
      expect(await server.stop("SIGINT")).to.equal(0);
    }
  });

  it("lends the console's credentials only to those who have the URL that it prints", async () => {
    const args = [...seeds, ...tlsOf("client-reader"), "--port", "0", "--timeout", "30s", "--json"];
    const server = processes.background(["quorumlog", "console", ...args]);
    try {
      const { url } = await server.nextJson<{ url: string }>();
      const status = async (base: string, route: string): Promise<number> => {
        const response = await fetch(base + route);
        await response.body?.cancel();
        return response.status;
      };
      for (const route of ["", "main.js", "api/live", "api/page/log?show=entries", "api/tail/log"]) {
        expect(await status(new URL("/", url).href, route), route).to.equal(403);
        expect(await status(url, route), route).to.equal(200);
      }
    } finally {
      expect(await server.stop("SIGINT")).to.equal(0);
    }
  });

  it("says what the credentials hide", async () => {
    const [anonymous, plain] = await Promise.all([
      quorumlog(["status", seeds[1], ...tlsOf("client-reader"), "--json"]),
      quorumlog(["status", ...seeds]),
    ]);
    expect(anonymous.code).to.equal(10);
    expect(jsonOf<Overview>(anonymous).problems[0].advice).to.contain("--login");
    expect(plain.code).to.equal(69);
    expect(plain.stderr)
      .to.contain("this node requires TLS")
      .and.to.contain(`${seeds[2]}: it closed the connection; it may require TLS`);
  });
});
