import * as fs from "node:fs";
import * as path from "node:path";
import { expect } from "chai";
import type { Retention } from "#core/stream/stream-ports";
import { loadProxySettings, type ProxySettings } from "#prod/stream/proxy-config";
import { temporaryDirectory } from "../../support/temporary-directory.ts";

describe("the configuration of a write proxy", () => {
  const directory = temporaryDirectory("proxy");
  const load = (text: string): ProxySettings => {
    const file = path.join(directory, "write_proxy.conf");
    fs.writeFileSync(file, text);
    return loadProxySettings(file);
  };
  const retentionOf = (text: string): Retention => load(text).streams.retention;

  it("sets segment retention: 72 hours, another duration, or until the application truncates them", () => {
    const hour = 3_600_000_000;
    expect(retentionOf("")).to.deep.equal({ span: 72 * hour, truncatedOnly: false });
    expect(retentionOf("logSegmentRetentionHours=5")).to.deep.equal({ span: 5 * hour, truncatedOnly: false });
    expect(retentionOf("logSegmentRetentionHours=0").span).to.equal(undefined);
    expect(retentionOf("explicitTruncationByApp=true").truncatedOnly).to.equal(true);
    expect(retentionOf("logSegmentRetentionHours=-1").span).to.equal(undefined);
    expect(() => retentionOf("logSegmentRetentionHours=-2")).to.throw("logSegmentRetentionHours");
  });

  it("refuses retention settings that another one would defeat", () => {
    expect(() => load("logSegmentRetentionBytes=1\nexplicitTruncationByApp=true")).to.throw(
      "only truncation",
    );
    expect(() => load("expireIdleStreams=true\nidleStreamTimeoutSeconds=0")).to.throw("never released");
  });

  it("listens on a non-loopback address only with TLS or allowInsecure", () => {
    expect(() => load("listenHost=0.0.0.0")).to.throw(/^listenHost is .*Refusing to listen on 0\.0\.0\.0 /);
    expect(load("listenHost=0.0.0.0\nallowInsecure=true").warnings.join()).to.contain("without encryption");
    expect(() => load("tlsCert=a.pem")).to.throw("tlsKey is not set, since tlsCert is given");
    expect(() => load("tlsCert=a.pem\ntlsKey=b.pem\ntlsCa=c.pem")).to.throw('tlsCa is "c.pem"');
  });
});
