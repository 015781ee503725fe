import * as fs from "node:fs";
import * as path from "node:path";
import { expect } from "chai";
import { skipLoudly } from "../../support/skip.ts";
import { projectRoot } from "../../support/sources.ts";
import { guideShell } from "../support/guide-shell.ts";

/** Not a loopback address. */
const host = "10.9.8.7";
/** `@grpc/grpc-js` cannot use TLS with an IP address. */
const proxyName = "proxy.test";

describe("e2e: brokers on a non-loopback address", () => {
  const { shell, type } = guideShell();
  const write = async (file: string, lines: readonly string[]): Promise<string> =>
    await type(`printf '%s\\n' ${lines.map((line) => `'${line}'`).join(" ")} > ${file}`);
  const broker = [
    ...["brokerClusterName=RaftCluster", "brokerName=RaftNode00", `brokerIP1=${host}`, "listenPort=30911"],
    ...[`namesrvAddr=${host}:9876`, "storePathRootDir=rmqstore/node00", "dLegerSelfId=n0"],
    `dLegerPeers=n0-${host}:40911`,
  ];

  before(async () => {
    await type(`cd distributedlog-service && ip addr add ${host}/32 dev lo`);
  });

  it("refuse to start without certificates, unless allowInsecure is set", async () => {
    await write("plain.conf", broker);
    const { output, code } = await shell.type("sh bin/mqbroker -c plain.conf");
    expect([code, output]).to.deep.equal([78, output]);
    for (const key of ["brokerIP1", "dLegerPeers"])
      expect(output).to.match(new RegExp(`${key} is .*Refusing to listen on ${host} .* allowInsecure=true`));
    await write("names.conf", [`bindAddress=${host}`]);
    expect((await shell.type("sh bin/mqnamesrv -c names.conf")).output).to.contain(
      `bindAddress is "${host}"`,
    );
  });

  it("use TLS on all ports and require client certificates", async function () {
    if (!fs.existsSync(path.join(projectRoot, "node_modules/rocketmq-client-nodejs")))
      skipLoudly(this, "rocketmq-client-nodejs is not installed");
    await write("hosts", ["127.0.0.1 localhost", `${host} ${proxyName}`]);
    await type("mount --bind hosts /etc/hosts");
    await type(
      `sh bin/quorumlog certs --out certs --peers 'n0-${host}:40911' --host ${proxyName} --client admin=admin`,
    );
    const tls = ["tlsCert=certs/n0.pem", "tlsKey=certs/n0-key.pem", "tlsCa=certs/ca.pem"];
    await write("names.conf", [`bindAddress=${host}`, ...tls]);
    await write("proxy.conf", [`bindAddress=${host}`, "tlsClientAuth=false", ...tls]);
    await write("secure.conf", [...broker, ...tls]);
    for (const command of [
      "mqnamesrv -c names.conf",
      "mqbroker -c secure.conf",
      `mqproxy -c proxy.conf -n ${host}:9876`,
    ])
      await type(`{ nohup sh bin/${command} >> services.log 2>&1 & }`);
    const names = `-n ${host}:9876`;
    const files = { CA: "ca", CERT: "client-admin", KEY: "client-admin-key" };
    const shown = Object.entries(files).map(([name, file]) => `QUORUMLOG_CLIENT_${name}=certs/${file}.pem`);
    const admin = `${shown.join(" ")} sh bin/mqadmin`;
    const late = Date.now() + 60_000;
    while ((await shell.type(`${admin} updateTopic -c RaftCluster -t Secret ${names}`)).code !== 0)
      if (Date.now() > late) throw new Error(await type("cat services.log"));
    expect((await shell.type(`sh bin/mqadmin clusterList ${names}`)).code, "without a certificate").to.equal(
      69,
    );
    const program = path.join(projectRoot, "test/e2e/broker/spread.mjs");
    const client = `HOME=$PWD GRPC_DEFAULT_SSL_ROOTS_FILE_PATH=certs/ca.pem node ${program}`;
    const output = await type(`${client} 3 Secret ${proxyName}:8081 tls 2> complained.txt | tail -n 1`);
    expect(JSON.parse(output)).to.deep.equal({ sent: ["message 0", "message 1", "message 2"], faults: [] });
    expect(await type(`${admin} consumeMessage -t Secret ${names}`)).to.contain("BODY: message 2");
  });
});
