import * as fs from "node:fs";
import * as path from "node:path";
import { expect } from "chai";
import type { LogError } from "#core/base/errors";
import type { Server } from "#harness/servers/server";
import type { LogClient } from "#prod/clients/log/log-client";
import { eventually, program, type TestCluster, testCluster } from "./support/cluster.ts";
import { jsonOf, quorumlog, type Run, run } from "./support/run.ts";

interface Made {
  readonly credentials: readonly { readonly name: string; readonly key: string; readonly made: boolean }[];
}

describe("e2e: TLS with the credentials from `quorumlog certs`", () => {
  let cluster: TestCluster;
  let certs: string;
  let client: LogClient;
  const file = (name: string): string => path.join(certs, `${name}.pem`);
  const flagsOf = (node: string): string[] => {
    const files = ["--tls-ca", file("ca"), "--tls-cert", file(node), "--tls-key", file(`${node}-key`)];
    return files;
  };
  const log = (who: string | undefined, ...args: readonly string[]): Promise<Run> => {
    const own: Record<string, string> =
      who === undefined
        ? {}
        : {
            QUORUMLOG_CLIENT_CA: file("ca"),
            QUORUMLOG_CLIENT_CERT: file(`client-${who}`),
            QUORUMLOG_CLIENT_KEY: file(`client-${who}-key`),
          };
    return quorumlog(["log", ...args], { env: { QUORUMLOG_PEERS: cluster.peers, ...own } });
  };

  before(async () => {
    cluster = await testCluster(3);
    certs = path.join(cluster.root, "certs");
    const made = jsonOf<Made>(await quorumlog(["certs", "--out", certs, "--peers", cluster.peers, "--json"]));
    expect(made.credentials.map(({ name }) => name)).to.deep.equal([
      "authority",
      "n0",
      "n1",
      "n2",
      "reader",
      "writer",
      "admin",
    ]);
    for (const { key, made: fresh } of made.credentials) {
      expect(fresh, key).to.equal(true);
      expect(fs.statSync(key).mode & 0o077, key).to.equal(0);
    }
    await Promise.all(cluster.nodes.map((node) => node.start({ flags: flagsOf(node.id) })));
    const tls = { ca: file("ca"), cert: file("client-admin"), key: file("client-admin-key") };
    client = cluster.client({ tls });
    await cluster.leader(client);
  });
  after(() => cluster.dispose());

  it("appends, reads, transfers leadership and survives the loss of the leader", async () => {
    const { index } = await client.append("secret");
    const output = await log("reader", "get", "--index", String(index));
    expect(output.stdout.toString(), output.stderr).to.equal("secret");
    expect((await log("writer", "append", "--data", "more")).code).to.equal(0);
    const old = await cluster.leader(client);
    const next = old.id === "n1" ? "n2" : "n1";
    expect((await log("admin", "transfer", "--to", next)).code).to.equal(0);
    await cluster.node(next).kill();
    await client.append("after");
    await cluster.node(next).start({ flags: flagsOf(next) });
    await cluster.convergedCrc(client);
  });

  it("an address without a node id is verified against the host name in the certificate", async () => {
    const { port } = cluster.node("n1");
    const { code, stderr } = await log("writer", "append", "--data", "x", "--peers", `127.0.0.1:${port}`);
    expect(code, stderr).to.equal(0);
    const other = await log("writer", "append", "--data", "x", "--peers", `localhost:${port}`);
    expect(other.stderr).to.match(/not-authorised.*altnames/s);
  });

  it("refuses an unauthorised client promptly, by name and with an exit code", async () => {
    const cases: readonly [who: string | undefined, args: readonly string[], told: RegExp][] = [
      [
        "reader",
        ["append", "--data", "x"],
        /not-authorised\n +"reader" \(read\) does not have the role append/,
      ],
      ["writer", ["readonly", "--node", "n1", "on"], /"writer" \(append\) does not have the role admin/],
      ["writer", ["transfer", "--to", "n1"], /"writer" \(append\) does not have the role admin/],
      [undefined, ["append", "--data", "x"], /this node requires TLS, but the connection is plaintext/],
      [undefined, ["status"], /this node requires TLS/],
      [undefined, ["tail", "--tls-ca", file("ca")], /a client certificate is required/],
      [undefined, ["tail", "--follow", "--tls-ca", file("client-admin")], /not signed by a CA in tlsCa/],
    ];
    await Promise.all(
      cases.map(async ([who, args, reported]) => {
        const { code, stderr } = await log(who, ...args, "--timeout", "15s");
        expect(code, `${args.join(" ")}: ${stderr}`).to.equal(1);
        expect(stderr, args.join(" ")).to.match(reported);
      }),
    );
    const half = await log(undefined, "tail", "--tls-ca", file("ca"), "--tls-cert", file("client-admin"));
    expect([half.code, half.stderr]).to.satisfy(
      ([code, text]: [number, string]) => code === 78 && /--tls-key is not set, but --tls-cert is/.test(text),
    );
    expect((await log(undefined, "tail", "--tls-cert", file("client-admin"))).code).to.equal(64);
  });

  it("a node that its peers do not trust reports why it is not ready, and recovers with the right certificate", async () => {
    const node = cluster.node("n2");
    await node.stop();
    const wrong = await startOnce(node, flagsOf("n1"));
    expect(wrong.code, wrong.stderr).to.equal(78);
    expect(wrong.stderr).to.match(
      /tlsCert is ".*n1\.pem" \(flag --tls-cert\): it belongs to "n1" \(node\), but this is node n2/,
    );

    // From another CA with the same names: the node starts, but no peer trusts it.
    const other = path.join(cluster.root, "other");
    await quorumlog(["certs", "--out", other, "--peers", cluster.peers]);
    const flags = flagsOf("n2").map((flag) => flag.replace(certs, other));
    await node.start({ flags });
    const reasons = await eventually("the reasons why", async () => {
      const answer = await fetch(`http://127.0.0.1:${node.httpPort}/readyz`);
      const text = await answer.text();
      return answer.status === 503 && text.includes("a CA in tlsCa") ? text : undefined;
    });
    expect(reasons).to.match(/peer n\d refused: the certificate of 127\.0\.0\.1:\d+ is not signed by/);
    await client.append("the others go on");
    await node.stop();
    await node.start({ flags: flagsOf("n2") });
    await cluster.convergedCrc(client);
  });

  it("a joining node presents a certificate from the same CA, and needs no other node's name", async () => {
    const made = await quorumlog(["certs", "--out", certs, "--peers", "n3-127.0.0.1:40914"]);
    expect(made.code, made.stderr).to.equal(0);
    const { address } = await cluster.join("n3", flagsOf("n3"));
    const added = await log("admin", "add", `n3=${address}`);
    expect(added.code, added.stderr).to.equal(0);
    await eventually("its vote", async () => {
      const members = await client.members();
      return members.some(({ node, directory }) => node === "n3" && directory !== "") || undefined;
    });
    expect((await log("writer", "remove", "n3")).stderr).to.contain(
      '"writer" (append) does not have the role admin',
    );
    expect((await log("admin", "remove", "n3")).code).to.equal(0);
  });

  it("the library reports a plaintext connection as not-authorised", async () => {
    const plain = cluster.client();
    const error = (await plain.append("x").catch((thrown: unknown) => thrown)) as LogError;
    expect([error.code, error.retry]).to.deep.equal(["not-authorised", "never"]);
  });

  /** Runs a node that is expected not to start. */
  function startOnce(node: Server, flags: readonly string[]): Promise<Run> {
    const [, ...args] = [...node.command, ...flags];
    return run(process.execPath, [program, ...args]);
  }
});
