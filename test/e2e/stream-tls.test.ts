import { type ChildProcess, spawn } from "node:child_process";
import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { promisify } from "node:util";
import { Server, ServerCredentials } from "@grpc/grpc-js";
import { expect } from "chai";
import { StreamClient } from "quorumlog";
import { Processes } from "#harness/servers/processes";
import { type DlogLocal, startDlogLocal } from "#harness/servers/stream-cluster";
import { dialProxy } from "#prod/clients/streams/grpc-proxy-link";
import { streamsService } from "#prod/clients/streams/proxy-messages";
import { Turns } from "#prod/platform/process/turn";
import { contextOf } from "#prod/platform/tls/tls-context";
import { streamsMethods } from "#prod/servers/write-proxy/proxy-calls";
import { freePort } from "../support/free-ports.ts";
import { projectRoot } from "../support/sources.ts";
import { quorumlog } from "./support/run.ts";

describe("e2e: write proxies with TLS", () => {
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-proxy-tls-"));
  const file = (name: string): string => path.join(directory, `${name}.pem`);
  const tlsOf = (who: string) => ({
    ca: file("ca"),
    cert: file(`client-${who}`),
    key: file(`client-${who}-key`),
  });
  let cluster: DlogLocal;
  let proxy: ChildProcess | undefined;
  let namespace = "";

  before(async () => {
    cluster = await startDlogLocal(new Processes(path.join(directory, "cluster")));
    // It inherits its bookies, and has no proxies yet.
    namespace = `${cluster.namespace}/secure`;
    const port = await freePort();
    const made = await quorumlog(["certs", "--out", directory, "--peers", `n0-127.0.0.1:${port}`]);
    expect(made.code, made.stderr).to.equal(0);
    const conf = path.join(directory, "write_proxy.conf");
    const lines = [
      `tlsCert=${file("n0")}`,
      `tlsKey=${file("n0-key")}`,
      `tlsCa=${file("ca")}`,
      "clusterTls=none",
    ];
    fs.writeFileSync(conf, lines.join("\n"));
    const own = {
      WP_NAMESPACE: namespace,
      WP_CONF_FILE: conf,
      WP_SERVICE_PORT: `${port}`,
      WP_STATS_PORT: "0",
    };
    proxy = spawn(process.execPath, [path.join(projectRoot, "dist/cli/dlog.js"), "writeproxy"], {
      env: { ...process.env, ...own },
    });
    let said = "";
    for (const output of [proxy.stdout, proxy.stderr])
      output?.on("data", (bytes: Buffer) => {
        said += bytes.toString();
      });
    while (!said.includes("write proxy 0 serves")) {
      expect(proxy.exitCode, said).to.equal(null);
      await new Promise((resolve) => setTimeout(resolve, 50));
    }
  });
  after(async () => {
    proxy?.kill("SIGKILL");
    await cluster?.stop();
    fs.rmSync(directory, { recursive: true, force: true });
  });

  it("accepts records from clients whose certificate allows appends", async () => {
    await using client = new StreamClient({ namespace, tls: tlsOf("writer"), clusterTls: "none" });
    await client.create("s");
    const dlsn = await client.append("s", "one");
    for await (const { data } of client.read("s", { from: dlsn })) {
      expect(new TextDecoder().decode(data)).to.equal("one");
      break;
    }
  });

  it("uses a client's certificate for the metadata servers too, and names the setting if they have no TLS", async () => {
    const { ca, cert, key } = tlsOf("writer");
    const tls = ["--tls-ca", ca, "--tls-cert", cert, "--tls-key", key, "--timeout", "5s"];
    const { code, stderr } = await quorumlog(["stream", "list", "--namespace", cluster.namespace, ...tls]);
    expect(code).not.to.equal(0);
    expect(stderr).to.contain("clusterTls");
    await using client = new StreamClient({ namespace, tls: tlsOf("writer"), timeoutMs: 5_000 });
    expect(await client.create("plain").catch(String)).to.contain("clusterTls");
  });

  it("prints no warning about a proxy that has an IP address", async () => {
    const { ca, cert, key } = tlsOf("writer");
    const tls = [
      "--tls-ca",
      ca,
      "--tls-cert",
      cert,
      "--tls-key",
      key,
      "--cluster-tls",
      "none",
      "--timeout",
      "60s",
    ];
    const { code, stderr } = await quorumlog([
      "stream",
      "append",
      "s",
      "x",
      "--namespace",
      namespace,
      ...tls,
    ]);
    expect(code, stderr).to.equal(0);
    expect(stderr).not.to.contain("Warning");
  });

  it("accepts a proxy's certificate only for an IP address that it names", async () => {
    const secure = contextOf({ ca: fs.readFileSync(file("ca"), "utf8") });
    const server = new Server();
    server.addService(
      streamsService,
      streamsMethods(
        () => undefined,
        () => undefined,
      ),
    );
    const pair = { cert_chain: fs.readFileSync(file("n0")), private_key: fs.readFileSync(file("n0-key")) };
    const dial = async (host: string): Promise<string> => {
      const address = `${host}:${await freePort()}`;
      await promisify(server.bindAsync.bind(server))(address, ServerCredentials.createSsl(null, [pair]));
      return await new Promise((resolve) => {
        const end = (outcome: string) => () => {
          resolve(outcome);
          link.close();
        };
        const events = { opened: end("opened"), lost: end("lost"), answered: end("answered") };
        const link = dialProxy(address, events, { turns: new Turns(), tls: secure });
      });
    };
    try {
      expect([await dial("127.0.0.1"), await dial("127.0.0.2")]).to.deep.equal(["opened", "lost"]);
    } finally {
      server.forceShutdown();
    }
  });

  it("refuses records from readers, with the reason", async () => {
    await using client = new StreamClient({ namespace, tls: tlsOf("reader"), clusterTls: "none" });
    const fault = await client.append("s", "two").catch((error: unknown) => error);
    expect(fault).to.include({ code: "not-authorised", retry: "never" });
    expect(`${fault}`).to.contain("does not have the role append");
  });

  it("tells a plaintext client that the port uses TLS", async () => {
    await using client = new StreamClient({ namespace });
    const fault = await client.append("s", "three").catch((error: unknown) => error);
    expect(fault).to.include({ code: "not-authorised", retry: "never" });
    expect(`${fault}`).to.contain("this write proxy uses TLS");
  });

  it("accepts records from a runner that uses the certificates of `quorumlog log`", async () => {
    await using client = new StreamClient({ namespace });
    await client.create("generated");
    const { ca, cert, key } = tlsOf("writer");
    const tls = {
      QUORUMLOG_CLIENT_CA: ca,
      QUORUMLOG_CLIENT_CERT: cert,
      QUORUMLOG_CLIENT_KEY: key,
      QUORUMLOG_CLUSTER_TLS: "none",
    };
    const proxies = `zk!${cluster.servers}!${new URL(namespace).pathname}/.write_proxy`;
    const runner = spawn("bin/runner", ["run", "RecordGenerator", proxies, "generated", "10"], {
      cwd: projectRoot,
      env: { ...process.env, ...tls },
    });
    for await (const { data } of client.read("generated")) {
      expect(new TextDecoder().decode(data)).to.match(/^record-\d+$/);
      break;
    }
    runner.kill("SIGINT");
    let output = "";
    for await (const bytes of runner.stdout) output += bytes;
    expect(output).to.match(/^[1-9]\d* records acknowledged\n$/);
  });
});
