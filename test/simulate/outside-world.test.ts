import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { expect } from "chai";
import { selfSigned } from "#prod/platform/tls/self-signed";
import { inProject } from "./support/project.ts";

describe("the outside world of a simulation", () => {
  const { cert, key } = selfSigned();
  const { run, failing } = inProject({
    "secure.cjs":
      'require("https").createServer({ key: "none", cert: "none" }, (_, r) => r.end()).listen(443);',
    "certified.cjs":
      'require("https").createServer({ key: process.env.KEY, cert: process.env.CERT }, (_, r) => r.end("ok")).listen(443);',
    "caller.cjs":
      'require("http").createServer((_, r) => fetch("https://b/").then((x) => x.text(), (e) => e.cause.code).then((text) => r.end(text))).listen(80);',
    "ca.pem": cert,
    "writer.cjs": 'setInterval(() => require("fs").writeFileSync("file", "x"), 100);',
  });
  const api = "api.payments.test";
  const payments = (currency: string) => ({
    state: { currency, charges: [] },
    async handler(request, state) {
      state.charges.push(await request.text());
      return request.url.endsWith("/drop")
        ? Response.error()
        : { url: request.url, currency: state.currency };
    },
  });

  it("serves a stand-in over HTTP and HTTPS, with fresh state in each run", async () => {
    const { runs } = await run({
      hosts: { [api]: payments("EUR") },
      seeds: 2,
      checkDeterminism: true,
      async client(sim) {
        const post = (url, body) =>
          fetch(url, { method: "POST", body }).then(
            (r) => r.json(),
            () => "dropped",
          );
        return [
          await post("https://api.payments.test/a?b", "1"),
          await post("http://api.payments.test/", "2"),
          await post("https://api.payments.test/drop", "3"),
          sim.state("api.payments.test").charges,
        ];
      },
    });
    expect(runs[1].value).to.deep.equal([
      { url: `https://${api}/a?b`, currency: "EUR" },
      { url: `http://${api}/`, currency: "EUR" },
      "dropped",
      ["1", "2", "3"],
    ]);
    expect(runs[1].timeline.find(({ kind }) => kind === "http")).to.include({ to: api, path: "/a?b" });
  });

  it("runs hosts with any DNS name, and injects faults into them", async () => {
    const names = ["order-service", `${"a".repeat(63)}.eu-west-1.test`, "constructor", "n0", "client0"];
    const { runs } = await run({
      hosts: Object.fromEntries(
        names.map((name) => [name, { handler: () => process.env.HOSTNAME, faults: true }]),
      ),
      faults: { crashNode: { every: "200ms", hosts: ["order-service"] }, partition: "200ms" },
      data: names,
      strict: false,
      async client(sim) {
        await sim.sleep(1000);
        return Promise.all(sim.data.map((name) => sim.retry(() => fetch(`https://${name}/`))));
      },
    });
    expect(runs[0].value).to.deep.equal(names);
    expect(runs[0].starts).to.be.above(names.length);
  });

  it("resolves a name and its address, whatever the DNS servers", async () => {
    const { runs } = await run({
      hosts: { [api]: () => "ok" },
      async client() {
        const dns = await import("node:dns/promises");
        dns.setServers(["10.0.0.53"]);
        const [ip] = await dns.resolve4("API.payments.test.");
        const unknown = await dns.reverse("10.9.9.9").catch(({ code }) => code);
        return [await dns.reverse(ip), (await dns.lookupService(ip, 80)).hostname, unknown];
      },
    });
    expect(runs[0].value).to.deep.equal([[api], api, "ENOTFOUND"]);
  });

  it("explains a handler that uses a variable of its file", async () => {
    const { message } = await failing({ hosts: { a: () => api } });
    expect(message).to.include("api is not defined").and.include("A stand-in's handler takes");
  });

  it("says how to add an unknown name, whether or not the run fails", async () => {
    const hint = /No host is called api.unknown.test.*`hosts`/s;
    expect((await failing({ client: () => fetch("https://api.unknown.test/") })).message).to.match(hint);
    const client = async () => (await fetch("https://api.unknown.test/").catch(() => fetch("http://a/"))).ok;
    expect((await run({ client })).warnings.join()).to.match(hint);
  });

  for (const data of ["https://a:80/", "http://b:443/"])
    it(`does not pass a client that only calls ${data}`, async () => {
      const hosts = { a: "counter.cjs", b: "secure.cjs" };
      const { kind, message } = await failing({
        hosts,
        data,
        client: (sim) => fetch(sim.data).catch(() => {}),
      });
      expect(kind).to.equal("idle");
      expect(message).to.include("expects TLS, but");
    });

  it("fails a host's connection to a certificate that it does not trust, and reports what is not verified", async () => {
    const call = (env: object) =>
      run({
        hosts: { a: "caller.cjs", b: "certified.cjs" },
        env: { CERT: cert, KEY: key, ...env },
        client: (sim) => sim.retry(() => fetch("http://a/")),
      });
    const [untrusted] = (await call({})).runs;
    expect(untrusted.value).to.equal("DEPTH_ZERO_SELF_SIGNED_CERT");
    expect(JSON.stringify(untrusted.timeline)).to.include("does not trust the certificate of b");
    const { runs, report } = await call({ NODE_EXTRA_CA_CERTS: `${process.cwd()}/ca.pem` });
    expect(runs[0].value).to.equal("ok");
    expect(report).to.include("the names and dates of TLS certificates were not verified");
  });

  it("runs gRPC with mutual TLS through faults, deterministically", async () => {
    const entry = fileURLToPath(new URL("packages/grpc.cjs", import.meta.url));
    const { runs } = await run({
      hosts: { a: { entry, args: ["serve"] } },
      client: entry,
      env: { CERT: cert, KEY: key },
      faults: { crashNode: "2s", "network.reset": 0.005 },
      seconds: 6,
      checkDeterminism: true,
    });
    expect(runs[0].value.acknowledged).to.be.above(0);
    expect(runs[0].value.lost).to.deep.equal([]);
    expect(runs[0].starts).to.be.above(1);
  });

  const hosts = {
    a: "counter.cjs",
    b: "counter.cjs",
    spared: { entry: "writer.cjs", faults: false },
    [api]: () => "ok",
  };
  const faultsOf = async (faults) => {
    const { runs } = await run({
      hosts,
      faults,
      seconds: 5,
      strict: false,
      client: (sim) => sim.sleep(5000),
    });
    return runs[0].timeline.filter(({ kind }) => kind === "fault");
  };

  it("spares stand-ins and hosts with `faults: false` every fault", async () => {
    const names =
      "crashNode powerLoss gracefulRestart pause partition clog slowDisk fullDisk readOutage bitFlip wipe clockJump";
    const events = await faultsOf({
      ...Object.fromEntries(names.split(" ").map((name) => [name, "2s"])),
      "disk.writeError": 1,
    });
    expect(events.length).to.be.above(20);
    expect(JSON.stringify(events)).not.to.match(/spared|payments/);
  });

  it("limits a fault to the hosts that it names", async () => {
    const events = await faultsOf({
      crashNode: { every: "1s", hosts: ["b"] },
      partition: { every: "500ms", hosts: [api] },
    });
    expect([
      ...new Set(events.filter(({ fault }) => fault === "crash").map(({ host }) => host)),
    ]).to.deep.equal(["b"]);
    const cuts = events.filter(({ fault }) => fault === "cut").map(({ detail }) => detail.split(">"));
    for (const sides of cuts) expect(sides).to.include(api);
    expect(cuts.join().split(",")).to.include("a");
  });

  it("rejects invalid hosts and targets", async () => {
    for (const name of ["https://a.test", "a..test", "10.0.0.9", "a.test:443"])
      await assert.rejects(run({ hosts: { [name]: "counter.cjs" } }), /is invalid: use a DNS name/);
    await assert.rejects(
      run({ faults: { pause: { every: "1s", hosts: ["x"] } } }),
      /hosts\[0\] must be one of a/,
    );
    await assert.rejects(run({ hosts: { a: () => 1 }, faults: { pause: "1s" } }), /has nothing to affect/);
  });
});
