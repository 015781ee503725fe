import * as fs from "node:fs";
import * as path from "node:path";
import { expect } from "chai";
import type { Retention } from "#core/stream/stream-ports";
import { loadProxySettings, type ProxySettings } from "#prod/servers/write-proxy/proxy-config";
import { temporaryDirectory } from "../../../support/temporary-directory.ts";

describe("the configuration of a write proxy", () => {
  const directory = temporaryDirectory("proxy");
  const load = (text: string): ProxySettings => {
    const file = path.join(directory, "write_proxy.conf");
    fs.writeFileSync(file, text);
    return loadProxySettings(file);
  };
  const retentionOf = (text: string): Retention => load(text).streams.retention;

  it("sets segment retention: none, a duration, or until the application truncates them", () => {
    const hour = 3_600_000_000;
    expect(retentionOf("")).to.deep.equal({ span: undefined, truncatedOnly: false, expiresIdle: true });
    expect(loadProxySettings("conf/write_proxy.conf", {}).streams.retention).to.deep.equal(retentionOf(""));
    expect(retentionOf("logSegmentRetentionHours=5")).to.deep.equal({
      span: 5 * hour,
      truncatedOnly: false,
      expiresIdle: true,
    });
    expect(retentionOf("logSegmentRetentionHours=0").span).to.equal(undefined);
    expect(retentionOf("explicitTruncationByApp=true").truncatedOnly).to.equal(true);
    expect(retentionOf("logSegmentRetentionHours=-1").span).to.equal(undefined);
    expect(() => retentionOf("logSegmentRetentionHours=-2")).to.throw("logSegmentRetentionHours");
  });

  it("refuses retention settings that another one would defeat", () => {
    expect(() => load("logSegmentRetentionBytes=1\nexplicitTruncationByApp=true")).to.throw(
      "only truncation",
    );
  });

  it("completes the segment of a quiet stream within the retention time", () => {
    const neverCompleted = "idleStreamTimeoutSeconds=0\nlogSegmentRollingMinutes=0";
    const { streams, limits } = load(`${neverCompleted}\nlogSegmentRetentionHours=1`);
    expect([streams.segmentSpan, limits.idleTimeout]).to.deep.equal([3_600e6, 3_600e6]);
    expect(load(neverCompleted).limits.idleTimeout).to.equal(undefined);
  });

  it("listens on a non-loopback address only with TLS or allowInsecure", () => {
    expect(() => load("listenHost=0.0.0.0")).to.throw(/^listenHost is .*Refusing to listen on 0\.0\.0\.0 /);
    expect(load("listenHost=0.0.0.0\nallowInsecure=true").warnings.join()).to.contain("without encryption");
    expect(() => load("tlsCert=a.pem")).to.throw("tlsKey is not set, since tlsCert is given");
    expect(() => load("tlsCert=a.pem\ntlsKey=b.pem\ntlsCa=c.pem")).to.throw('tlsCa is "c.pem"');
  });
});
