import { generateKeyPairSync, X509Certificate } from "node:crypto";
import * as fs from "node:fs";
import * as path from "node:path";
import { expect } from "chai";
import type { LogError } from "#core/base/errors";
import { LogClient } from "#prod/clients/log/log-client";
import { exitCodeOf } from "#prod/platform/process/exit-codes";
import { expiryOf } from "#prod/platform/tls/tls-files";
import { loadConfig } from "#prod/servers/log/config";
import { temporaryDirectory } from "../../../support/temporary-directory.ts";
import { Authority, future, past, save, selfSigned, tomorrow, yesterday } from "../../support/authority.ts";

describe("TLS files", () => {
  const authority = new Authority();
  const directory = temporaryDirectory("tls");
  let ca: string;
  before(() => {
    ca = path.join(directory, "ca.pem");
    fs.writeFileSync(ca, authority.certificate);
  });

  const peers = "n0-127.0.0.1:40911;n1-127.0.0.1:40912;n2-127.0.0.1:40913";
  const load = (flags: Record<string, string>) =>
    loadConfig({
      environment: {},
      flags: { dLegerSelfId: "n1", dLegerPeers: peers, storePathRootDir: "/var/lib/quorumlog/n1", ...flags },
    });
  const problems = (flags: Record<string, string>): string => {
    try {
      load(flags);
    } catch (error) {
      expect((error as LogError).code).to.equal("bad-configuration");
      return (error as LogError).message;
    }
    return "";
  };
  const files = (name: string, holder: Parameters<typeof save>[2]) => {
    const { cert, key } = save(directory, name, holder);
    return { tlsCa: ca, tlsCert: cert, tlsKey: key };
  };

  it("a node's own certificate is accepted, and allows listening on a non-loopback address", () => {
    const own = files("good", authority.node("n1"));
    expect(load(own).tls?.clientAuth).to.equal(true);
    expect(load({ ...own, tlsClientAuth: "false" }).tls?.clientAuth).to.equal(false);
    const wide = files("wide", authority.node("n1", { hosts: ["0.0.0.0"] }));
    const open = { dLegerPeers: peers.replace("n1-127.0.0.1", "n1-0.0.0.0"), httpHost: "0.0.0.0" };
    expect(load({ ...wide, ...open }).warnings).to.deep.equal([]);
    expect(problems(open)).to.match(/httpHost is "0\.0\.0\.0".*configure TLS.*allowInsecure=true/);
  });

  it("a server-only or client-only certificate is refused, naming the missing purpose", () => {
    const whole = authority.node("n1");
    const { raw } = new X509Certificate(whole.certificate);
    // id-kp-clientAuth becomes id-kp-emailProtection.
    raw[raw.indexOf(Buffer.from("2b06010505070302", "hex")) + 7] = 4;
    const certificate = `-----BEGIN CERTIFICATE-----\n${raw.toString("base64")}\n-----END CERTIFICATE-----\n`;
    const server = files("server", { certificate, key: whole.key });
    expect(problems(server)).to.match(
      /extendedKeyUsage\) do not include clientAuth; use a certificate for a node/,
    );
    const client = files("clients", authority.node("n1", { usage: "client" }));
    expect(problems(client)).to.match(
      /extendedKeyUsage\) do not include serverAuth; use a certificate for a node/,
    );
    // A single node dials no peer.
    expect(problems({ ...server, dLegerPeers: "n1-127.0.0.1:40912" })).to.not.match(/extendedKeyUsage/);
  });

  it("startup fails with 75 if only the dates are wrong, since setting the clock may fix it, else with 78", () => {
    const codeFor = (flags: Record<string, string>): number => {
      try {
        load(flags);
      } catch (error) {
        return exitCodeOf(error as LogError);
      }
      return 0;
    };
    const late = files("late", authority.node("n1", { notBefore: past, notAfter: yesterday }));
    const early = files("early", authority.node("n1", { notBefore: tomorrow, notAfter: future }));
    expect([codeFor(late), codeFor(early)]).to.deep.equal([75, 75]);
    expect(codeFor({ ...early, httpPort: "none" })).to.equal(78);
    expect(
      codeFor(files("early2", authority.node("n2", { notBefore: tomorrow, notAfter: future }))),
    ).to.equal(78);
  });

  it("an intermediate CA needs its issuer in the same file", () => {
    const company = new Authority("company");
    const department = new Authority("department", {}, company);
    const own = files("department", department.node("n1"));
    const reported =
      /^tlsCa is given .*CN=department is itself signed by .*CN=company, which is missing; add/;
    expect(problems({ ...own, tlsCa: department.certificate })).to.match(reported);
    expect(problems({ ...own, tlsCa: department.certificate + company.certificate })).to.equal("");
  });

  it("a certificate signed by an expired CA is refused", () => {
    const gone = new Authority("gone", { notBefore: past, notAfter: yesterday });
    const own = files("orphan", gone.node("n1"));
    fs.writeFileSync(path.join(directory, "gone.pem"), gone.certificate);
    const flags = { ...own, tlsCa: path.join(directory, "gone.pem") };
    expect(problems(flags)).to.match(/^tlsCa is ".*gone\.pem".*: the CA expired at .*; create a new CA/);
  });

  it("a certificate and a key may be given inline, and no message shows a key", () => {
    const { certificate, key } = authority.node("n1");
    const given = { tlsCa: authority.certificate, tlsCert: certificate, tlsKey: key };
    expect(load(given).tls?.clientAuth).to.equal(true);
    const chain = `${certificate}${authority.certificate.repeat(9)}`;
    expect(chain.length).to.be.greaterThan(4_096);
    expect(load({ ...given, tlsCert: chain }).tls?.clientAuth).to.equal(true);
    const long = problems({ ...given, tlsKey: key.repeat(10_000) });
    const other = problems({ ...given, tlsKey: authority.node("n1").key });
    for (const reported of [long, other]) expect(reported).to.match(/^tlsKey is given \(flag --tls-key\)/);
  });

  it("the earliest expiry in the certificate's chain is reported", () => {
    const brief = new Authority("brief", { notAfter: tomorrow });
    const lasting = new Authority("lasting", { notAfter: future });
    const seconds = (date: Date): number => Math.floor(date.getTime() / 1_000);
    const ends = (by: Authority, notAfter: Date): number =>
      Math.floor((expiryOf(by.material(by.node("n1", { notAfter }))) as number) / 1_000);
    expect(ends(brief, future)).to.equal(seconds(tomorrow));
    expect(ends(lasting, tomorrow)).to.equal(seconds(tomorrow));
    expect(ends(lasting, future)).to.equal(seconds(future));
  });

  it("each problem is reported with key, value, origin and advice", () => {
    const unreadable = { ...files("dir", authority.node("n1")), tlsKey: directory };
    const garbage = path.join(directory, "garbage.pem");
    fs.writeFileSync(
      garbage,
      Buffer.from("\u0000\u0001-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----"),
    );
    const { privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
    const locked = path.join(directory, "locked.pem");
    const cipher = { cipher: "aes-256-cbc", passphrase: "x" };
    fs.writeFileSync(locked, privateKey.export({ type: "pkcs8", format: "pem", ...cipher }));
    const good = files("n1", authority.node("n1"));
    const other = files("other", authority.node("n1"));
    const node = { units: ["node"], usage: "node", hosts: ["127.0.0.1"] } as const;
    const cases: readonly [name: string, flags: Record<string, string>, told: RegExp][] = [
      [
        "missing key and authority",
        { tlsCert: good.tlsCert },
        /tlsKey is not set, since tlsCert is given[\s\S]*tlsCa is not set/,
      ],
      [
        "no such file",
        { ...good, tlsCert: "/none.pem" },
        /tlsCert is "\/none\.pem" \(flag --tls-cert\): there is no such file; specify/,
      ],
      [
        "unreadable key",
        unreadable,
        /tlsKey is ".*" \(flag --tls-key\): it is a directory; specify a file that this user can read/,
      ],
      [
        "garbage",
        { ...good, tlsCert: garbage },
        /tlsCert is .*: it contains an unreadable certificate; specify/,
      ],
      ["no certificate", { ...good, tlsCa: good.tlsKey }, /tlsCa is .*: it contains no certificate; specify/],
      ["no key", { ...good, tlsKey: good.tlsCert }, /tlsKey is .*: it contains no private key; specify/],
      ["a passphrase", { ...good, tlsKey: locked }, /tlsKey is .*: the key has a passphrase; specify/],
      [
        "another's key",
        { ...good, tlsKey: other.tlsKey },
        /tlsKey is .*: it is not the key of .*n1\.pem; use a matching/,
      ],
      [
        "expired",
        files("old", authority.node("n1", { notBefore: past, notAfter: yesterday })),
        /it expired at .*; renew it/,
      ],
      [
        "not yet valid",
        files("new", authority.node("n1", { notBefore: tomorrow, notAfter: future })),
        /it is not valid before .* clock/,
      ],
      [
        "another authority",
        files("foreign", new Authority("strangers").node("n1")),
        /it is signed by O=quorumlog, CN=strangers, not by a CA in tlsCa=/,
      ],
      [
        "self-signed",
        files("self", selfSigned({ name: "n1", hosts: ["127.0.0.1"] })),
        /it is self-signed, not by a CA/,
      ],
      [
        "another node's",
        files("n2", authority.node("n2")),
        /it belongs to "n2" \(node\), but this is node n1; use the certificate of n1/,
      ],
      [
        "a client's",
        files("client", authority.client("admin", { name: "n1" })),
        /it belongs to "n1" \(admin\), but this is node n1/,
      ],
      [
        "another host's",
        files("host", authority.node("n1", { hosts: ["10.0.0.1"] })),
        /it is not for 127\.0\.0\.1, where others connect/,
      ],
      [
        "too weak a key",
        files("weak", authority.sign(node, generateKeyPairSync("rsa", { modulusLength: 512 }))),
        /tlsCert is .*: it cannot be used \(.*key too small\); create a new one/,
      ],
      [
        "no truth",
        { ...good, tlsClientAuth: "maybe" },
        /tlsClientAuth is "maybe" \(flag --tls-client-auth\); allowed: true or false/,
      ],
    ];
    for (const [name, flags, reported] of cases) expect(problems(flags), name).to.match(reported);
  });

  it("a chain must lead to the CA", () => {
    const middle = new Authority("middle");
    const leaf = middle.node("n1");
    expect(problems(files("alone", leaf))).to.contain("signed by O=quorumlog, CN=middle");
    const both = path.join(directory, "both.pem");
    fs.writeFileSync(both, `${authority.certificate}${middle.certificate}`);
    expect(problems({ ...files("chain", leaf), tlsCa: both })).to.equal("");
  });

  it("a client's files are checked before it connects", () => {
    const { tlsCert: cert, tlsKey: key } = files("alice", authority.client("read"));
    const refused = (tls: ConstructorParameters<typeof LogClient>[0] & object): string => {
      try {
        void new LogClient(tls).close();
      } catch (error) {
        return `${(error as LogError).code}: ${(error as LogError).message}`;
      }
      return "";
    };
    expect(refused({ tls: { ca, cert, key } })).to.equal("");
    expect(refused({ tls: { ca: Buffer.from(authority.certificate) } })).to.equal("");
    expect(refused({ tls: { ca, cert } })).to.match(
      /bad-configuration: tls\.key is not set, but tls\.cert is/,
    );
    expect(refused({ tls: { ca: "/none" } })).to.match(
      /tls\.ca is "\/none" \(options\): there is no such file/,
    );
    expect(refused({ tls: { ca: Buffer.from("x") } })).to.match(
      /tls\.ca is given \(options\): it contains no certificate/,
    );
  });
});
