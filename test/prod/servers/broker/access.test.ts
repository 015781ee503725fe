import { createHmac } from "node:crypto";
import * as fs from "node:fs";
import * as path from "node:path";
import { credentials } from "@grpc/grpc-js";
import { expect } from "chai";
import * as fc from "fast-check";
import { BrokerAcl } from "#core/broker/access/acl";
import { addressPattern } from "#core/broker/access/address-pattern";
import { accessOf, joinGroup, publish, subscribe } from "#core/broker/access/needs";
import { signedFields } from "#core/broker/access/signatures";
import { ClientRegistry } from "#core/broker/consume/clients";
import { requests } from "#core/broker/protocol/codes";
import { noBody } from "#core/broker/protocol/remoting";
import { hmac } from "#prod/clients/queues/hmac";
import { readAclFile } from "#prod/servers/broker/access/acl-file";
import { clientKeys } from "#prod/servers/broker/access/client-keys";
import { WatchedAcl } from "#prod/servers/broker/access/watched-acl";
import { loadGrpcProxySettings } from "#prod/servers/broker/port-config";
import { FakeClock } from "../../../core/metadata/support/fake-clock.ts";
import { temporaryDirectory } from "../../../support/temporary-directory.ts";
import { InProcessCluster, messageOf, receiveOf, validCalls } from "./support/in-process-cluster.ts";

const secretKey = "0123456789";
const accounts = `accounts:
  - accessKey: root
    secretKey: ${secretKey}
    admin: true
  - accessKey: app
    secretKey: ${secretKey}
    whiteRemoteAddress: 10.0.1.*
    defaultTopicPerm: SUB
    topicPerms: [t=PUB|SUB, other=DENY, "%DLQ%listed=SUB"]
    groupPerms: [g=SUB]
`;

describe("access control of brokers", () => {
  const home = temporaryDirectory("acl", "test");
  const write = (text: string, name = "plain_acl.yml"): string => {
    const file = path.join(home, name);
    fs.mkdirSync(path.dirname(file), { recursive: true });
    fs.writeFileSync(file, text);
    return file;
  };
  const controlOf = (text = accounts) => new BrokerAcl(readAclFile(write(text)), hmac);
  const signed = (accessKey: string, fields = {}, body = noBody) => ({
    fields: signedFields(hmac, { accessKey, secretKey }, { fields, body }),
    body,
  });

  it("accepts a signed request, and refuses it after any field or the body has changed", async () => {
    const control = controlOf();
    const someFields = fc.dictionary(fc.stringMatching(/^[a-z]{1,5}$/), fc.string(), { minKeys: 1 });
    await fc.assert(
      fc.property(someFields, fc.uint8Array(), fc.nat(), (given, body, pick) => {
        const { fields } = signed("app", given, body);
        const name = Object.keys(fields)[pick % Object.keys(fields).length];
        const outcome = (request) => typeof control.authenticate({ fields, body, ...request }, "10.9.9.9");
        expect(outcome({})).to.equal("function");
        expect(outcome({ fields: { ...fields, [name]: `${fields[name]}x` } })).to.equal("string");
        expect(outcome({ body: Uint8Array.of(...body, 0) })).to.equal("string");
      }),
      { numRuns: 50 },
    );
  });

  it("does not take the signature of a remoting request for that of a gRPC client", () => {
    const signature = createHmac("sha1", secretKey).update("app").digest("hex");
    const fields = { AccessKey: "app", Signature: signature, SignedTime: "app" };
    expect(controlOf().authenticate({ fields, body: noBody }, "10.9.9.9")).to.contain("does not match");
  });

  it("applies listed permissions before defaults, and those of a group to its retries and dead letters", () => {
    const caller = controlOf().authenticate(signed("app"), "10.9.9.9");
    const allowed = [publish("t"), subscribe("new"), joinGroup("g"), publish("%RETRY%g")];
    expect(caller([...allowed, subscribe("%DLQ%g"), subscribe("%DLQ%listed")])).to.equal(undefined);
    for (const need of [
      publish("new"),
      subscribe("other"),
      joinGroup("h"),
      subscribe("%RETRY%h"),
      subscribe("%DLQ%h"),
      ...accessOf(9_999)(signed("app")),
    ])
      expect(caller([...allowed, need]), JSON.stringify(need)).to.contain("the account app needs");
  });

  it("lets an account send traces unless it is denied by name, but not read them", () => {
    const trace = "RMQ_SYS_TRACE_TOPIC";
    const callerOf = (text: string) => controlOf(text).authenticate(signed("app"), "10.9.9.9");
    const caller = callerOf(accounts.replace("Perm: SUB", "Perm: DENY"));
    const send = (fields = {}, code = requests.sendMessageV2) =>
      accessOf(code)({ fields: { b: trace, ...fields } });
    expect(caller(send())).to.equal(undefined);
    for (const needs of [
      send({ i: "DELAY\u00013\u0002" }),
      send({ i: "TRAN_MSG\u0001true\u0002" }),
      send({ f: "4" }),
      send({ m: "true" }),
      send({}, requests.sendBatch),
      send({}, requests.sendReplyV2),
    ])
      expect(caller(needs)).to.contain("needs PUB");
    expect(caller([subscribe(trace)])).to.contain("needs SUB");
    expect(callerOf(accounts.replace("other", trace))(send())).to.contain("needs PUB");
  });

  it("ignores the lists of an admin account only with aclAdminUnrestricted", () => {
    write(accounts.replace("admin: true", "admin: true\n    topicPerms: [audit=SUB]"));
    const allowed = (line: string) => {
      const { control } = new WatchedAcl(
        loadGrpcProxySettings(write(`aclEnable=true\n${line}`, "proxy.conf"), {}).acl,
        { warn: () => undefined },
      );
      return ["root", "app"].filter(
        (name) => !control.authenticate(signed(name), "10.9.9.9")([publish("other")]),
      );
    };
    expect(allowed("")).to.deep.equal([]);
    expect(allowed("aclAdminUnrestricted=true")).to.deep.equal(["root"]);
  });

  it("logs the first denial of each address, without any key that may be a secret", () => {
    write(accounts);
    const lines: string[] = [];
    const { control } = new WatchedAcl(loadGrpcProxySettings(write("aclEnable=true", "proxy.conf"), {}).acl, {
      warn: ({ host }, text) => lines.push(`${host} ${text}`),
    });
    const forged = (AccessKey: string) => ({ fields: { AccessKey, Signature: "x" }, body: noBody });
    for (let count = 0; count < 3; count++) control.authenticate(forged("app"), "10.9.9.1");
    control.authenticate(forged(secretKey), "10.9.9.2");
    control.authenticate(signed("app"), "10.9.9.3")([publish("other")]);
    control.authenticate(signed("root"), "10.9.9.4")([publish("other")]);
    expect(lines).to.deep.equal([
      "10.9.9.1 access denied: wrong signature for the account app",
      "10.9.9.2 access denied: the access key is unknown, or the signature does not match its secret key",
      "10.9.9.3 access denied: the account app needs PUB on the topic other",
    ]);
  });

  it("admits listed addresses, through a proxy only if both the proxy and its client are listed", () => {
    const control = controlOf(`globalWhiteRemoteAddresses: [10.0.0.*]\n${accounts}`);
    const from = (address: string, fields = {}) => control.authenticate({ fields, body: noBody }, address);
    expect(from("10.0.0.1")([{ kind: "admin" }])).to.equal(undefined);
    expect(from("10.0.0.1", { ProxiedFor: "10.0.0.2" })).to.be.a("function");
    expect(from("10.0.0.1", { ProxiedFor: "10.9.9.9" })).to.contain("not signed");
    expect(from("10.9.9.9", { ProxiedFor: "10.0.0.1" })).to.contain("not signed");
    expect(from("10.0.1.1", { AccessKey: "app" })([subscribe("other")])).to.contain("SUB on the topic other");
    expect(from("10.0.1.1", { AccessKey: "root" })).to.contain("does not match");
  });

  it("sends the check of a transaction only to a producer that may publish to its topic", () => {
    const clients = new ClientRegistry(new FakeClock(0));
    const connection = { send: () => true };
    const producer = clients.heartbeat(connection, { body: Buffer.from('{"clientID":"c"}') });
    clients.rights.set(connection, controlOf().authenticate(signed("app"), "10.9.9.9"));
    const check = (topic: string) =>
      clients.notify(producer, { code: requests.checkTransaction, fields: { topic } });
    expect([check("t"), check("other")]).to.deep.equal([true, false]);
  });

  it("matches RocketMQ's address patterns", () => {
    for (const [pattern, inside, outside] of [
      ["10.0.0.1, 10.0.0.3", "::ffff:10.0.0.3", "10.0.0.30"],
      ["10.0.0.{1,20}", "10.0.0.20", "10.0.0.2"],
      ["10.0.1-100.*", "10.0.100.7", "10.0.101.7"],
      ["fd00::1-ff", "fd00:0::a", "fd00::100"],
    ])
      expect([inside, outside, "unknown"].map(addressPattern(pattern))).to.deep.equal([true, false, false]);
    for (const pattern of ["", "10.0.0", "10.0.0.256", "10.0.0.9-1", "10.0.0.0/8", "localhost", "1::2::3"])
      expect(addressPattern(pattern), pattern).to.equal(undefined);
  });

  it("names the mistake in a file, and never quotes a secret", () => {
    for (const [from, to, message] of [
      ["topicPerms", "topicPerm", "accounts[1] has an unknown key; did you mean topicPerms?"],
      ["other=DENY", "other=deny", "the permission in accounts[1].topicPerms[1] must be DENY, PUB"],
      ["other=DENY", "t=DENY", "accounts[1].topicPerms[1] repeats t"],
      ["accessKey: app", "accessKey: root", "accounts[1] repeats the accessKey"],
      ["admin: true", "admin: yes", "accounts[0].admin must be true or false"],
      ["secretKey: ", "secretKey: *", "invalid YAML at line 3"],
      ["secretKey: ", "", "invalid YAML at line"],
      [secretKey, "short", "accounts[0].secretKey must be at least 7 characters"],
      [accounts, "", "the file must be a mapping"],
    ])
      expect(() => readAclFile(write(accounts.replace(from, to))))
        .to.throw(message)
        .with.property("message")
        .that.does.not.contain(secretKey);
  });

  it("finds the file in the usual places, and refuses to choose between two", () => {
    const load = () =>
      loadGrpcProxySettings(write("enableACL=true", "etc/proxy.conf"), { ROCKETMQ_HOME: home });
    expect(load).to.throw("there is no");
    for (const name of ["conf/plain_acl.yml", "conf/acl/team.yml", "etc/plain_acl.yml"]) {
      const file = write(accounts, name);
      expect(load().acl.file).to.equal(file);
      fs.rmSync(file);
    }
    for (const name of ["conf/plain_acl.yml", "conf/acl/team.yml"]) write(accounts, name);
    expect(load).to.throw("several ACL files");
  });

  it("gives the tools their keys from the environment, or else from tools.yml", () => {
    expect(clientKeys({ ROCKETMQ_HOME: home })).to.equal(undefined);
    write(`accessKey: root\nsecretKey: ${secretKey}`, "conf/tools.yml");
    expect(clientKeys({ ROCKETMQ_HOME: home })).to.deep.equal({ accessKey: "root", secretKey });
    const variables = { ROCKETMQ_HOME: home, ROCKETMQ_ACCESS_KEY: "app" };
    expect(() => clientKeys(variables)).to.throw("set both");
    expect(clientKeys({ ...variables, ROCKETMQ_SECRET_KEY: "s" }).accessKey).to.equal("app");
  });

  describe("through the gRPC proxy", () => {
    let cluster: InProcessCluster;
    afterEach(() => cluster.stop());
    const time = "20250101T000000Z";
    const headers = (secret = secretKey) => ({
      "x-mq-date-time": time,
      authorization: `MQv2-HMAC-SHA1 Credential=app, SignedHeaders=x-mq-date-time, Signature=${createHmac("sha1", secret).update(time).digest("hex").toUpperCase()}`,
    });
    const code = async (method: string, request: object, given = {}) =>
      (await cluster.call(method, request, given))[0].status.code;
    const send = (topic: string, given?: object) =>
      code("SendMessage", { messages: [messageOf("text", {}, topic)] }, given);

    it("the brokers decide if the proxy has no ACL, over TLS too", async () => {
      cluster = await new InProcessCluster(undefined, { broker: controlOf() }).start();
      cluster.connect(credentials.createSsl(null, null, null, { rejectUnauthorized: false }), {
        "grpc.ssl_target_name_override": "localhost",
      });
      const refused = [await send("t"), await send("t", headers("wrong")), await send("other", headers())];
      expect(refused).to.deep.equal([40_300, 40_300, 40_300]);
      expect(await send("t", headers())).to.equal(20_000);
      expect(await code("ReceiveMessage", receiveOf("t", "h"), headers())).to.equal(40_300);
      const parts = await cluster.call("ReceiveMessage", receiveOf("t"), headers());
      const entries = parts.flatMap(({ message }) => message?.systemProperties ?? []);
      expect(entries).to.have.length(1);
      const ack = { group: { name: "g" }, topic: { name: "t" }, entries };
      expect([await code("AckMessage", ack), await code("AckMessage", ack, headers())]).to.deep.equal([
        40_300, 20_000,
      ]);
    });

    it("a proxy with an ACL refuses every call with a wrong secret, and none that is permitted", async () => {
      cluster = await new InProcessCluster(undefined, { broker: controlOf(), proxy: controlOf() }).start();
      cluster.connect();
      for (const [method, request] of validCalls) {
        expect(await code(method, request, headers("wrong")), method).to.equal(40_300);
        expect(await code(method, request, headers()), method).to.not.equal(40_300);
      }
      expect(await code("Heartbeat", { group: { name: "h" } }, headers())).to.equal(40_300);
    });
  });
});
