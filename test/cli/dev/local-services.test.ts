import { expect } from "chai";
import { freePort } from "#harness/free-ports";
import { Processes } from "#harness/servers/processes";

describe("the local services of `quorumlog dev`", () => {
  it("report why one did not start, and which one exited later @slow", async function () {
    this.timeout(60_000);
    // The compiled module, because it starts the program that is beside it.
    const { LocalServices } = await import("../../../dist/cli/dev/local-services.js");
    const files = Processes.temporary("local");
    let onExit: (report: string) => void = () => undefined;
    const exit = new Promise<string>((resolve) => {
      onExit = resolve;
    });
    const services = new LocalServices(files.path("logs"), [], ({ name }, left) =>
      onExit(`${name}, ${left} left`),
    );
    const start = (name: string, config: string) =>
      services.start([{ role: "name-server", address: "", name, args: ["--config", config] }]);
    try {
      expect(await start("first", files.path("missing.conf")).catch(String)).to.match(
        /first did not start:.*missing\.conf/s,
      );
      const [{ pid }] = await start("second", files.writeConfig("names", [`listenPort=${await freePort()}`]));
      process.kill(pid, "SIGKILL");
      expect(await exit).to.equal("second, 0 left");
    } finally {
      await services.stop();
      await files.dispose();
    }
  });
});
