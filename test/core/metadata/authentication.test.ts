import { expect } from "chai";
import * as fc from "fast-check";
import { permits } from "#core/metadata/acl";
import type { AuthenticationPolicy } from "#core/metadata/authentication";
import { errors, operations, permissions } from "#core/metadata/codes";
import { challengeOf, respondTo, verify } from "#core/metadata/digest-md5";
import { buffer } from "#core/metadata/jute";
import { clientInfos, createRequest } from "#core/metadata/records";
import { FakeClock } from "./support/fake-clock.ts";
import { InProcessLog, RawClient, serverOn } from "./support/own-log.ts";
import { TestClient } from "./support/test-client.ts";

const random = Uint8Array.of(1, 2, 3);

describe("the SASL user named super", () => {
  it("has the permissions of every sasl entry, and of no other", () => {
    const may = (perms: number, scheme: string, id: string): boolean =>
      permits([{ perms: permissions.read, id: { scheme, id } }], perms, [{ scheme: "sasl", id: "super" }]);
    expect(may(permissions.read, "sasl", "kafka")).to.equal(true);
    expect(may(permissions.write, "sasl", "kafka")).to.equal(false);
    expect(may(permissions.read, "digest", "kafka:x")).to.equal(false);
    expect(may(permissions.read, "ip", "10.0.0.0/8")).to.equal(false);
  });
});

describe("DIGEST-MD5", () => {
  const text = fc.string({ unit: "grapheme", minLength: 1 });

  it("accepts the right password for any user name, and only for its own challenge", async () => {
    await fc.assert(
      fc.property(text, text, (user, password) => {
        const { token, expected } = respondTo(challengeOf(random), { user, password }, random);
        const passwords = new Map([[user, password]]);
        expect(verify(token, random, passwords)).to.deep.equal({ user, token: expected });
        expect(verify(token, Uint8Array.of(9), passwords)).to.contain("is wrong");
        expect(verify(token, random, new Map([[user, `${password}x`]]))).to.contain("is wrong");
      }),
    );
  });

  it("does not take an unknown user for one with an empty password", () => {
    const { token } = respondTo(challengeOf(random), { user: "eve", password: "" }, random);
    expect(verify(token, random, new Map())).to.equal('there is no user "eve"');
  });

  it("rejects arbitrary bytes", async () => {
    await fc.assert(
      fc.property(fc.uint8Array(), (token) => typeof verify(token, random, new Map()) === "string"),
    );
  });
});

describe("sasl and x509 identities", () => {
  const policy: AuthenticationPolicy = {
    schemes: ["sasl", "x509"],
    passwords: new Map([["alice", "secret"]]),
    superUsers: [{ scheme: "x509", id: "CN=root" }],
    required: [],
  };

  function ensemble(authentication: AuthenticationPolicy | undefined) {
    const clock = new FakeClock(1_700_000_000_000);
    const log = new InProcessLog(clock);
    const { server, state } = serverOn(log, clock, { authentication });
    const connect = (subject?: string) => {
      const client = new TestClient(new RawClient(server, clock, subject));
      client.greet(10_000);
      clock.settle();
      client.session();
      const ask = (...request: Parameters<TestClient["ask"]>) => {
        client.ask(...request);
        clock.settle();
        return client.waiting === 0 ? undefined : client.reply();
      };
      const sasl = (token: Uint8Array) => ask(operations.sasl, (w) => buffer.put(w, token));
      return {
        client,
        sasl,
        logIn: (password: string) => {
          const challenge = buffer.get(sasl(new Uint8Array(0)).body);
          return sasl(respondTo(challenge, { user: "alice", password }, random).token).err;
        },
        whoAmI: () =>
          clientInfos.get(ask(operations.whoAmI).body).map((one) => `${one.authScheme}:${one.user}`),
        create: (path: string, scheme = "world", id = "anyone") =>
          ask(operations.create, (w) =>
            createRequest.put(w, { path, data: null, acl: [{ perms: 31, id: { scheme, id } }], flags: 0 }),
          )?.err,
      };
    };
    return { log, state, connect };
  }

  it("appear in whoAmI and in auth ACLs, and each one grants access", () => {
    const { connect, state } = ensemble(policy);
    const owner = connect("CN=a");
    expect(owner.logIn("secret")).to.equal(errors.ok);
    expect(owner.whoAmI()).to.deep.equal(["ip:127.0.0.1", "x509:CN=a", "sasl:alice"]);
    expect(owner.create("/own", "auth", "")).to.equal(errors.ok);
    expect(state.tree.get("/own").acl.map(({ id }) => id.id)).to.deep.equal(["CN=a", "alice"]);
    const other = connect("CN=b");
    expect(other.create("/own/b")).to.equal(errors.noAuth);
    other.logIn("secret");
    expect(other.create("/own/b")).to.equal(errors.ok);
    expect(connect("CN=a").create("/own/a")).to.equal(errors.ok);
    expect(connect("CN=root").create("/own/root")).to.equal(errors.ok);
  });

  it("disconnect a client with a wrong password, with Kerberos, or without a required login", () => {
    const { connect } = ensemble({ ...policy, required: ["sasl"] });
    const [wrong, kerberos, anonymous] = [connect(), connect(), connect("CN=a")];
    expect(wrong.logIn("guess")).to.equal(errors.authRequired);
    expect(kerberos.sasl(Uint8Array.of(0x60, 1)).err).to.equal(errors.authRequired);
    expect(anonymous.create("/a")).to.equal(errors.authRequired);
    for (const { client } of [wrong, kerberos, anonymous]) expect(client.isOver).to.equal(true);
    expect(ensemble(policy).connect().logIn("guess")).to.equal(errors.authFailed);
  });

  it("stay out of the log's ACLs while a member runs an older version, and other writes proceed", () => {
    const { connect, log } = ensemble(policy);
    log.isUpgraded = false;
    expect(connect("CN=a").create("/open")).to.equal(errors.ok);
    expect(connect("CN=a").create("/own", "auth", "")).to.equal(undefined);
    expect(connect().create("/own", "sasl", "alice")).to.equal(undefined);
    log.isUpgraded = true;
    expect(connect().create("/own", "sasl", "alice")).to.equal(errors.ok);
  });

  it("are invalid in the ACLs of a server that does not enable them, also when its log is replayed", () => {
    const { connect, log } = ensemble(undefined);
    expect(connect("CN=a").create("/a", "x509", "CN=a")).to.equal(errors.invalidAcl);
    expect(connect("CN=a").create("/a", "auth", "")).to.equal(errors.invalidAcl);
    expect(log.state().tree.get("/a")).to.equal(undefined);
  });
});
