import * as fs from "node:fs";
import * as path from "node:path";
import { expect } from "chai";
import { LogError } from "#core/base/errors";
import { defaultLimits } from "#core/node/config";
import { dropUnset } from "#prod/runtime/config/environment";
import { type ConfigSources, loadConfig, type ServerConfig } from "#prod/servers/log/config";
import { configKeys } from "#prod/servers/log/config-keys";
import { needsUnix } from "../../../support/skip.ts";
import { projectRoot } from "../../../support/sources.ts";
import { durableDirectory } from "../../../support/temporary-directory.ts";

const good = { dLegerSelfId: "n1" };

function load(parts: Partial<ConfigSources>): ServerConfig {
  return loadConfig({ environment: {}, flags: {}, ...parts });
}

/** The problems that a configuration is refused for. */
function problems(parts: Partial<ConfigSources>): string[] {
  try {
    load(parts);
  } catch (error) {
    expect(error).to.be.instanceOf(LogError);
    expect((error as LogError).code).to.equal("bad-configuration");
    return (error as LogError).message.split("\n");
  }
  return [];
}

describe("configuration", () => {
  const directory = durableDirectory("config");
  // The default data directory is below the working directory, and the checkout may be a temporary one.
  const cwd = process.cwd();
  beforeEach(() => process.chdir(directory));
  afterEach(() => process.chdir(cwd));

  const file = (text: string | Uint8Array): string => {
    const name = path.join(directory, "node.conf");
    fs.writeFileSync(name, text);
    return name;
  };

  it("reads the three example files, which differ only in what must differ", () => {
    const configs = [0, 1, 2].map((at) => load({ file: path.join(projectRoot, `conf/n${at}.conf`) }));
    for (const [at, config] of configs.entries()) {
      expect(config.node.self).to.equal(`n${at}`);
      expect(config.node.listen).to.equal(`127.0.0.1:${40_911 + at}`);
      expect(config.httpPort).to.equal(41_911 + at);
      expect(config.dataDirectory).to.equal(`data/n${at}`);
      expect(config.node.limits).to.deep.equal(defaultLimits);
      expect(config.warnings).to.deep.equal([]);
      expect(config.node.groups).to.deep.equal(configs[0]?.node.groups);
    }
  });

  it("refuses a quoted path or a leading ~, which only a shell interprets", () => {
    for (const value of ['"data/n0"', "'data/n0'", "~/data", "~"])
      expect(problems({ file: file(`dLegerSelfId=n0\nstorePathRootDir=${value}\n`) })).to.have.length(1);
    expect(problems({ file: file("dLegerSelfId=n0\nstorePathRootDir=data/~n0\n") })).to.deep.equal([]);
  });

  it("refuses a path that escape sequences would change, and shows it with its backslashes", () => {
    const written = [
      ...(process.platform === "win32" ? [] : ["C:\\data\\n0", "D:\\quorumlog\\n0"]),
      "data\\\\n0\\tmp",
    ];
    for (const key of ["storePathRootDir", "tlsCa"])
      for (const value of written) {
        const reported = problems({ file: file(`dLegerSelfId=n0\n${key}=${value}\n`) });
        expect(reported[0]).to.match(/:2\): a backslash begins an escape/);
        expect(reported[0]).to.contain(value);
      }
    const config = load({ file: file("dLegerSelfId=n0\nstorePathRootDir=C\\:\\\\d\\u00e4ta\\ 1\n") });
    expect(config.dataDirectory).to.equal("C:\\däta 1");
    // A flag overrides the line, so its escapes do not matter.
    const wrong = file("dLegerSelfId=n0\nstorePathRootDir=C:\\data\n");
    expect(load({ file: wrong, flags: { storePathRootDir: "data" } }).dataDirectory).to.equal("data");
    for (const value of ["data\nn0", "data/\u200en0"])
      expect(problems({ flags: { ...good, storePathRootDir: value } })).to.have.length(1);
  });

  it("accepts keyword values in any case", () => {
    const config = load({ file: file("dLegerSelfId=n0\nreadOnly=TRUE\nlogLevel=Warn\n") });
    expect([config.node.readOnly, config.logLevel]).to.deep.equal([true, "warn"]);
  });

  it("disables the HTTP port with 0, and explains a default that is out of range", () => {
    const flags = { dLegerSelfId: "n0", dLegerPeers: "n0-127.0.0.1:65000" };
    expect(problems({ flags }).join()).to.contain("would be 66000. Set httpPort");
    expect(load({ flags: { ...flags, httpPort: "0" } }).httpPort).to.equal(0);
  });

  it("accepts only digits within range as a number, and no other numeric syntax", () => {
    const port = (httpPort: string): readonly string[] => problems({ flags: { ...good, httpPort } });
    expect(port("00080")).to.deep.equal([]);
    for (const text of ["", "-1", "65536", "1e3", "0x50", "+80", "80.0", "8 0", "12345678901234567"])
      expect(port(text), text).to.have.length(1);
    for (const text of ["", "constructor", "1", "yes"])
      expect(problems({ flags: { ...good, readOnly: text } }), text).to.have.length(1);
  });

  it("refuses a comment after a path", () => {
    const reported = problems({ file: file("dLegerSelfId=n0\nstorePathRootDir=data/n0 # the first\n") });
    expect(reported).to.have.length(1);
    expect(reported[0]).to.contain("a comment must be on its own line");
  });

  it("reads UTF-8 with or without a BOM, and Latin-1 line by line, but refuses UTF-16 by name", () => {
    const text = "# größer\ndLegerSelfId=n0\r\nstorePathRootDir=däta/n0\n";
    const latin1 = Buffer.from(text, "latin1");
    const mixed = Buffer.concat([Buffer.from("# größer\n", "latin1"), Buffer.from(text)]);
    for (const bytes of [Buffer.from(text), Buffer.from(`\ufeff${text}`), latin1, mixed]) {
      const { dataDirectory, warnings } = load({ file: file(bytes) });
      expect(dataDirectory).to.equal("däta/n0");
      expect(warnings).to.deep.equal([]);
    }
    const little = Buffer.from(`\ufeff${text}`, "utf16le");
    for (const bytes of [little, little.subarray(2), Buffer.from(little).swap16()])
      expect(problems({ file: file(bytes) })[0]).to.match(/it is UTF-16 text; save it as UTF-8$/);
    expect(problems({ file: file(Buffer.alloc(64)) })[0]).to.match(/it is not a text file$/);
  });

  it("ignores empty variables and the service variables injected into a container", () => {
    const environment = {
      QUORUMLOG_HTTP_PORT: "tcp://10.0.0.7:80",
      QUORUMLOG_HTTP_PORT_80_TCP_ADDR: "10.0.0.7",
      QUORUMLOG_HTTP_SERVICE_HOST: "10.0.0.7",
      QUORUMLOG_HTTP_SERVICE_PORT_WEB: "80",
      QUORUMLOG_LOG_LEVEL: "",
      QUORUMLOG_PEERS: " ",
      QUORUMLOG_PORT: "tcp://10.0.0.8:40911",
    };
    const config = load({ flags: good, environment });
    expect(config.warnings).to.deep.equal([]);
    expect(config.settings.filter(({ origin }) => origin.startsWith("variable"))).to.deep.equal([]);
    const own: Record<string, string | undefined> = { ...environment, QUORUMLOG_GROUP: "one", PATH: "" };
    dropUnset(own);
    expect(own).to.deep.equal({ QUORUMLOG_GROUP: "one", PATH: "" });
  });

  it("lets a variable override the file and a flag override both, and records each value's origin", () => {
    const from = file("dLegerSelfId=n0\nhttpPort=5000\nlogLevel=warn\nstopTimeoutMs=700\n");
    const environment = { QUORUMLOG_HTTP_PORT: "5001", QUORUMLOG_LOG_LEVEL: "error" };
    const config = load({ file: from, environment, flags: { httpPort: "5002" } });
    expect([config.httpPort, config.logLevel, config.stopTimeoutMs]).to.deep.equal([5_002, "error", 700]);
    const origin = (key: string) => config.settings.find((setting) => setting.key === key)?.origin;
    expect(origin("httpPort")).to.equal("flag --http-port");
    expect(origin("logLevel")).to.equal("variable QUORUMLOG_LOG_LEVEL");
    expect(origin("stopTimeoutMs")).to.match(/node\.conf:4$/);
    expect(origin("segmentBytes")).to.equal("default");
  });

  it("reports the key, value, origin and allowed values for every invalid value together", () => {
    const from = file("dLegerSelfId=n0\n\n# a comment\nhttpPort=abc\nsegmentBytes=12\n");
    const reported = problems({
      file: from,
      environment: { QUORUMLOG_LOG_LEVEL: "loud" },
      flags: { bootstrap: "maybe" },
    });
    expect(reported).to.have.length(4);
    const all = reported.join("\n");
    expect(all).to.match(/httpPort is "abc" \(.*node\.conf:4\); allowed: a whole number from 0 to 65535/);
    expect(all).to.match(
      /segmentBytes is "12" \(.*node\.conf:5\); allowed: a multiple of 4096 from 65536 to/,
    );
    expect(all).to.contain('logLevel is "loud" (variable QUORUMLOG_LOG_LEVEL); allowed: trace, debug, info');
    expect(all).to.contain('bootstrap is "maybe" (flag --bootstrap); allowed: true or false');
  });

  it("refuses an invalid value for every key, each with its own message", () => {
    for (const key of configKeys) {
      const reported = problems({ flags: { ...good, [key.key]: "\u0000 no" } }).join("\n");
      expect(reported, key.key).to.contain(`${key.key} is "\\u0000 no" (flag --${key.flag}); allowed: `);
    }
  });

  it("names the dash as the cause when it refuses an id such as node-1", () => {
    const flags = { dLegerSelfId: "node-1", dLegerPeers: "node-1-127.0.0.1:40911" };
    expect(problems({ flags })).to.have.length(1);
    expect(problems({ flags })[0]).to.contain('A node id cannot contain "-"');
  });

  it("needs neither an environment nor flags", () => {
    expect(loadConfig({ flags: { dLegerSelfId: "n1" } }).node.self).to.equal("n1");
    expect(loadConfig({ file: file("dLegerSelfId=n2\n") }).node.self).to.equal("n2");
  });

  it("refuses an unknown key and suggests the closest one", () => {
    const reported = problems({
      file: file("dLegerSelfId=n0\ndLegerPeer=n0-127.0.0.1:1\nhttp_port=1\nzzzzzzzzzz=1\n"),
    });
    expect(reported[0]).to.match(/unknown key dLegerPeer \(.*:2\); did you mean dLegerPeers\?/);
    expect(reported[1]).to.match(/unknown key http_port \(.*:3\); did you mean httpPort\?/);
    expect(reported[2]).to.match(/unknown key zzzzzzzzzz \(.*:4\)$/);
  });

  it("reports the first fifty unknown keys of another program's file, and how many more there are", () => {
    const lines = Array.from({ length: 53 }, (_, n) => `unknown${n}=1\n`).join("");
    const reported = problems({ file: file(`httpPort=no\n${lines}`) });
    expect(reported.filter((line) => line.startsWith("unknown key "))).to.have.length(50);
    expect(reported[49]).to.match(/^unknown key unknown49 \(.*node\.conf:51\)/);
    expect(reported[50]).to.match(/node\.conf: 3 more unknown keys$/);
    expect(reported.join("\n")).to.contain('httpPort is "no"');
  });

  it("does not read voters from the clients' variable, and warns if nothing else sets them", () => {
    const environment = { QUORUMLOG_PEERS: "n1-127.0.0.1:50001" };
    const { node, warnings } = load({ flags: good, environment });
    expect(node.groups[0]?.peers).to.have.length(3);
    expect(warnings).to.have.length(1);
    expect(warnings[0])
      .to.contain("ignoring QUORUMLOG_PEERS, which is for clients")
      .and.to.contain("QUORUMLOG_VOTERS");
    const named = { ...good, dLegerPeers: "n1-127.0.0.1:50001;n2-127.0.0.1:50002;n3-127.0.0.1:50003" };
    expect(load({ flags: named, environment }).warnings).to.deep.equal([]);
  });

  it("warns about stray lines, broker keys and unknown variables, and continues", () => {
    const from = file(
      "dLegerSelfId=n2\n185 codahaleStatsHttpPort=9001\nlonely\nbrokerName = RaftNode00\nlogLevel=warn\nlogLevel=info\n",
    );
    const { warnings, logLevel } = load({ file: from, environment: { QUORUMLOG_HTTP_PROT: "1" } });
    expect(logLevel).to.equal("info");
    const all = warnings.join("\n");
    expect(warnings).to.have.length(5);
    expect(all).to.match(/:2 sets nothing and is ignored: 185 codahaleStatsHttpPort=9001/);
    expect(all).to.match(/:3 sets nothing and is ignored: lonely/);
    expect(all).to.match(/brokerName \(.*:4\) is a broker setting/);
    expect(all).to.match(/logLevel is set twice, at .*:5 and .*:6/);
    expect(all).to.contain("unknown variable QUORUMLOG_HTTP_PROT; did you mean QUORUMLOG_HTTP_PORT?");
  });

  it("reads a RocketMQ broker's file", () => {
    const { node } = load({
      file: file(
        "brokerClusterName = RaftCluster\nbrokerName=RaftNode00\nlistenPort=30911\nnamesrvAddr=127.0.0.1:9876\n" +
          "storePathRootDir=/tmp/rmqstore/node00\nstorePathCommitLog=/tmp/rmqstore/node00/commitlog\n" +
          "enableDLegerCommitLog=true\ndLegerGroup=RaftNode00\n" +
          "dLegerPeers=n0-127.0.0.1:40911;n1-127.0.0.1:40912;n2-127.0.0.1:40913\n## must be unique\n" +
          "dLegerSelfId=n0\nsendMessageThreadPoolNums=16\n",
      ),
    });
    expect(node.groups[0]?.group).to.equal("RaftNode00");
    expect(node.groups[0]?.peers.map((peer) => peer.address)).to.deep.equal([
      "127.0.0.1:40911",
      "127.0.0.1:40912",
      "127.0.0.1:40913",
    ]);
  });

  it("checks related settings for consistency", () => {
    const one = (flags: Record<string, string>): string =>
      problems({ flags: { ...good, ...flags } }).join("\n");
    expect(one({ dLegerSelfId: "n7" })).to.contain(
      'dLegerSelfId is "n7" (flag --self-id); allowed: one of the ids in dLegerPeers (n0, n1, n2)',
    );
    expect(one({ dLegerPeers: "n0-127.0.0.1:1;n0-127.0.0.1:2;n1-127.0.0.1:3" })).to.contain(
      "allowed: each id once",
    );
    expect(one({ dLegerPeers: "n0-127.0.0.1:1;n1-127.0.0.1:1" })).to.contain("allowed: each address once");
    expect(one({ dLegerPeers: "n0-127.0.0.1:1;n1-127.0.0.1:2;n2-127.0.0.1:3;n3-127.0.0.1:4" })).to.contain(
      "1, 2, 3, 5 or 7 voters",
    );
    expect(one({ heartBeatTimeIntervalMs: "400" })).to.contain(
      "at most half of electionTimeoutMsMin, which is 300",
    );
    expect(one({ electionTimeoutMsMin: "700" })).to.contain("at most electionTimeoutMsMax, which is 600");
    expect(one({ reserveBytes: "50000000" })).to.contain("at most half of segmentBytes");
    expect(one({ segmentBytes: "67108865" })).to.contain("allowed: a multiple of 4096 from 65536");
    expect(one({ uncommittedBytesMax: "9000000" })).to.contain("at most half of reserveBytes");
    expect(one({ httpPort: "40912" })).to.contain("a port other than the node's own");
    expect(problems({})[0]).to.contain("dLegerSelfId is not set");
  });

  it("listens on a non-loopback address without TLS only with allowInsecure, and warns", () => {
    const peers = "n0-10.0.0.1:40911;n1-10.0.0.2:40911;n2-10.0.0.3:40911";
    const flags = { ...good, dLegerPeers: peers };
    expect(problems({ flags }).join()).to.contain(
      "Use a loopback address such as 127.0.0.1, configure TLS (tlsCert, tlsKey, tlsCa), or set allowInsecure=true.",
    );
    expect(problems({ flags: { ...good, httpHost: "0.0.0.0" } }).join()).to.contain("httpHost");
    expect(load({ flags: { ...flags, allowInsecure: "true" } }).warnings.join()).to.contain(
      "without encryption",
    );
  });

  it("can listen on another address than its peers dial, as behind a published port, under the same rule", () => {
    const flags = { ...good, dLegerPeers: "n0-a.example:1;n1-b.example:40911;n2-c.example:1" };
    const listening = (listenHost: string): string =>
      load({ flags: { ...flags, listenHost, allowInsecure: "true" } }).node.listen;
    expect([listening("0.0.0.0"), listening("::")]).to.deep.equal(["0.0.0.0:40911", "[::]:40911"]);
    expect(load({ flags: { ...flags, listenHost: "127.0.0.1" } }).warnings).to.deep.equal([]);
    expect(problems({ flags: { ...good, listenHost: "0.0.0.0" } }).join()).to.match(
      /^listenHost is "0\.0\.0\.0" \(flag --listen-host\)\. Refusing to listen on 0\.0\.0\.0 without/,
    );
  });

  it("reports a missing file", () => {
    expect(problems({ file: path.join(directory, "none.conf"), flags: good })[0]).to.match(
      /cannot read .*none\.conf: there is no such file/,
    );
  });

  it("lists the lines that set nothing when a required key is missing", () => {
    const reported = problems({ file: file("d\u0007LegerSelfId n0\n") });
    expect(reported[0]).to.contain("dLegerSelfId is not set");
    expect(reported[1]).to.match(/node\.conf:1 sets nothing and is ignored: d\\u0007Leger/);
    const many = problems({ file: file("garbage\n".repeat(500)) });
    expect(many).to.have.length(12);
    expect(many.at(-1)).to.match(/node\.conf: 490 more lines set nothing/);
  });

  it("reads only small regular files, never an endless device", function () {
    needsUnix(this, "/dev/zero");
    for (const endless of ["/dev/zero", "/dev/stdin"])
      expect(problems({ file: endless, flags: good })[0]).to.match(/cannot read .*it is not a regular file/);
    const large = file("#".repeat(70_000));
    expect(problems({ file: large, flags: good })[0]).to.match(/it has 70000 bytes, and the limit is 65536/);
    const flags = { ...good, tlsCa: "/dev/zero", tlsCert: "/dev/zero", tlsKey: "/dev/zero" };
    expect(problems({ flags }).join()).to.match(
      /tlsCa is "\/dev\/zero" \(flag --tls-ca\): it is not a regular file/,
    );
  });

  it("has a key for every limit of core, in its unit", () => {
    const named = configKeys.flatMap(({ limit }) => (limit === undefined ? [] : [limit.name]));
    expect([...named].sort()).to.deep.equal(Object.keys(defaultLimits).sort());
    const flags: Record<string, string> = { ...good };
    for (const { key, limit, fallback } of configKeys) if (limit !== undefined) flags[key] = fallback ?? "";
    expect(load({ flags }).node.limits).to.deep.equal(defaultLimits);
    const { heartbeatInterval, tailWaitMax } = load({
      flags: { ...good, heartBeatTimeIntervalMs: "100", tailWaitMsMax: "7" },
    }).node.limits;
    expect([heartbeatInterval, tailWaitMax]).to.deep.equal([100_000, 7_000]);
  });

  it("is documented: every key once, with its default, allowed values and purpose", () => {
    const manual = fs.readFileSync(path.join(projectRoot, "docs/reference/configuration.md"), "utf8");
    const [ofNode = "", ofLimits = ""] = manual.split("## Times and limits");
    const rowsOf = (text: string): string[] =>
      (text.split("## Files of the Apache servers")[0] ?? "")
        .split("\n")
        .filter((line) => line.startsWith("| `"));
    const expected = { node: [] as string[], limits: [] as string[] };
    for (const { key, flag, env, fallback, allowed, doc, limit } of configKeys) {
      const usual = fallback === undefined ? "" : `\`${fallback}\``;
      if (limit === undefined) {
        expected.node.push(`| \`${key}\` | \`--${flag}\` | \`${env}\` | ${usual} | ${allowed} | ${doc} |`);
        continue;
      }
      const range = allowed.replace("a whole number from ", "");
      expected.limits.push(`| \`${key}\` | ${usual} | ${range} | ${doc} |`);
      // The manual explains how both are derived from the key.
      const words = key.replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
      expect([flag, env]).to.deep.equal([words, `QUORUMLOG_${words.replaceAll("-", "_").toUpperCase()}`]);
    }
    expect(rowsOf(ofNode)).to.deep.equal(expected.node);
    expect(rowsOf(ofLimits)).to.deep.equal(expected.limits);
  });
});
