import dns from "node:dns";
import { expect } from "chai";
import { pino } from "pino";
import { retry } from "#harness/processes";
import { NameServerProcess } from "#prod/servers/broker/name-server";
import { loadNameServerSettings } from "#prod/servers/broker/port-config";
import { freePorts } from "../../../support/free-ports.ts";

describe("a server whose own name does not resolve yet", () => {
  const { lookup } = dns;
  let server: NameServerProcess;
  let answersLeft = 0;

  async function startWaiting(): Promise<{ started: Promise<unknown> }> {
    const [port, httpPort] = await freePorts(2);
    const host = "pod.invalid";
    dns.lookup = (name, ...rest) => {
      if (name !== host) lookup(name, ...rest);
      else if (answersLeft-- > 0) lookup("127.0.0.1", ...rest);
      else setImmediate(rest.at(-1), Object.assign(new Error("not found"), { code: "ENOTFOUND" }));
    };
    server = new NameServerProcess(
      { ...loadNameServerSettings(undefined, {}), host, port, httpPort },
      pino({ level: "silent" }),
    );
    const started = server.start().catch(({ code }) => code);
    await retry("no reason", async () =>
      expect(await (await fetch(`http://127.0.0.1:${httpPort}/readyz`)).text()).to.contain(
        `cannot listen on ${host}`,
      ),
    );
    return { started };
  }

  afterEach(() => {
    dns.lookup = lookup;
    return server.stop();
  });

  it("reports that, and starts after one good answer, even if other DNS caches are stale", async () => {
    const { started } = await startWaiting();
    answersLeft = 1;
    expect(await started).to.equal(undefined);
  });

  it("can be stopped", async () => {
    const { started } = await startWaiting();
    await server.stop();
    expect(await started).to.equal("stopping");
  });
});
