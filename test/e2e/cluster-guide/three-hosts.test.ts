import { expect } from "chai";
import { guideShell } from "../support/guide-shell.ts";

const bin = "./distributedlog-service/bin";
const runner =
  "./distributedlog-tutorials/distributedlog-basic/bin/runner run com.twitter.distributedlog.basic";
const hosts = [1, 2, 3];
const ip = (host: number): string => `10.9.0.${host}`;
const servers = hosts.map((host) => `${ip(host)}:2281`).join(",");
const namespace = `distributedlog://${servers}/streams`;
const certificate = (name: string): string =>
  `QUORUMLOG_CLIENT_CERT=certs/${name}.pem QUORUMLOG_CLIENT_KEY=certs/${name}-key.pem`;
const noCertificate = "env -u QUORUMLOG_CLIENT_CERT -u QUORUMLOG_CLIENT_KEY";

/** The shell's own network namespace is the client's machine. A bridge joins it to one namespace per host. */
const network = [
  "mount -t tmpfs none /run",
  "ip link add lan type bridge && ip addr add 10.9.0.100/24 dev lan && ip link set lan up",
  ...hosts.flatMap((host) => [
    `ip netns add host${host} && ip link add to${host} type veth peer name eth0 netns host${host}`,
    `ip link set to${host} master lan up && ip -n host${host} addr add ${ip(host)}/24 dev eth0`,
    `ip -n host${host} link set eth0 up && ip -n host${host} link set lo up`,
  ]),
].join(" && ");

function configurations(host: number): Record<string, readonly string[]> {
  const tls = (name: string) => [
    "tlsCa=certs/ca.pem",
    `tlsCert=certs/${name}.pem`,
    `tlsKey=certs/${name}-key.pem`,
  ];
  const cluster = ["zkLoginFile=certs/login.jaas", "zkEnableSecurity=true"];
  return {
    [`zk${host}`]: [
      `dataDir=data/zk${host}`,
      ...hosts.map((one) => `server.${one}=${ip(one)}:2888:3888`),
      "secureClientPort=2281",
      "java.security.auth.login.config=certs/users.jaas",
      ...tls(`zk${host}`),
    ],
    [`bookie${host}`]: [
      `zkServers=${servers}`,
      `advertisedAddress=${ip(host)}`,
      `journalDirectory=data/bookie${host}/journal`,
      `ledgerDirectories=data/bookie${host}/ledgers`,
      ...tls(`bookie${host}`),
      ...cluster,
    ],
    [`proxy${host}`]: [`listenHost=${ip(host)}`, ...tls(`proxy${host}`), ...cluster],
  };
}

/** The section "A secure stream cluster" of docs/operate/separate-servers.md. */
describe("e2e: the cluster guide's stack on three hosts, with TLS and ACLs", () => {
  const { shell } = guideShell();
  const type = async (command: string, code = 0): Promise<string> => {
    const ran = await shell.type(command);
    const logs = ran.code === code ? "" : (await shell.type("tail -n 3 *.log")).output;
    expect(ran.code, `${command}\n${ran.output}\n${logs}`).to.equal(code);
    return ran.output;
  };
  const until = (condition: string): Promise<string> =>
    type(`timeout 55 bash -c 'until ${condition}; do sleep 0.1; done'`);
  const serve = (host: number, service: string, name: string, more = ""): Promise<string> =>
    type(
      `{ ip netns exec host${host} ${bin}/quorumlog serve ${service} --config ${name}.conf ${more} 2>> ${name}.log & }; echo $! > ${name}.pid`,
    );

  before(async () => {
    await type(network);
    const advice = await type(
      `${bin}/quorumlog certs --out certs --stream-cluster ${hosts.map(ip).join(",")}`,
    );
    for (const host of hosts) {
      for (const [name, lines] of Object.entries(configurations(host)))
        await shell.pipe(`cat > ${name}.conf`, lines);
      await type(`mkdir -p data/zk${host} && echo ${host} > data/zk${host}/myid`);
      await serve(host, "metadata", `zk${host}`);
    }
    for (const line of advice.match(/export .*/g) ?? []) await type(line);
    await type(
      `export QUORUMLOG_METADATA=${servers} QUORUMLOG_NAMESPACE=${namespace} QUORUMLOG_LEDGERS_ROOT=/ledgers QUORUMLOG_TIMEOUT=50s`,
    );
    await until('[ $(cat zk?.log | grep -c "serving ZooKeeper clients") = 3 ]');
    await type(`${bin}/quorumlog ledger format && ${bin}/quorumlog namespace create`);
    for (const host of hosts) {
      await serve(host, "bookie", `bookie${host}`);
      await serve(host, "write-proxy", `proxy${host}`, `--namespace ${namespace} --port 4181 --http-port 0`);
    }
    await until('[ $(cat bookie?.log proxy?.log | grep -c " serves") = 6 ]');
  });

  it("writes a stream, and reads it with a certificate that may only read", async () => {
    await type(`${bin}/quorumlog stream create orders`);
    await type(`${certificate("client-writer")} ${bin}/quorumlog stream append orders "one coffee"`);
    expect(await type(`${certificate("client-reader")} ${bin}/quorumlog stream tail orders`)).to.contain(
      "one coffee",
    );
    expect(await type("cat *.conf *.log")).not.to.contain("allowInsecure");
  });

  it("serves the dlog tools and the tutorial's writer", async () => {
    expect(await type(`${bin}/dlog tool list -u ${namespace}`)).to.contain("orders");
    // The shell takes its credentials from the bookie's file.
    expect(await type(`${noCertificate} ${bin}/dlog bkshell -conf bookie1.conf simpletest -n 3`)).to.contain(
      "Ledger ID",
    );
    await type(`{ ${runner}.MultiReader ${namespace} orders > read.txt 2> reader.log & }; reader=$!`);
    await type(
      `{ ${runner}.RecordGenerator 'zk!${servers}!/streams/.write_proxy' orders 20 > writer.log 2>&1 & }; writer=$!`,
    );
    await until("grep -q record- read.txt");
    await type("kill -INT $writer $reader; wait $writer");
  });

  it("has protected every znode from clients without the login", async () => {
    expect(
      await type(`${bin}/quorumlog ledger protect --check && ${bin}/quorumlog namespace protect --check`),
    ).to.match(/^0 of \d\d+ znodes in \/ledgers .*\n0 of \d\d+ znodes in \/streams /);
    const noLogin = "env -u QUORUMLOG_CLIENT_LOGIN -u QUORUMLOG_ZK_ENABLE_SECURITY";
    expect(await type(`${noLogin} ${bin}/dlog zkshell ${servers} ls /ledgers`, 1)).to.match(
      /Insufficient permission|Authentication/,
    );
  });

  it("refuses a client without a certificate on every port", async () => {
    for (const host of hosts) {
      const listening = await type(`ip netns exec host${host} ss -Hltn`);
      expect(listening.match(/(?<=:)\d+/g)).to.have.members(["2281", "2888", "3181", "4181"]);
    }
    const output = await type(
      `node ${import.meta.dirname}/without-certificate.mjs certs ${hosts.map(ip).join(" ")}`,
    );
    const expected = {
      "metadata server": ["no session", "no session", "served"],
      "metadata peer": ["not-authorised", "not-authorised", "served"],
      bookie: ["EUA", "EUA", "EOK"],
      "write proxy": ["not-authorised", "not-authorised", "served"],
    };
    expect(
      output
        .trim()
        .split("\n")
        .map((line) => JSON.parse(line)),
    ).to.deep.equal(hosts.map(() => expected));
  });
});
