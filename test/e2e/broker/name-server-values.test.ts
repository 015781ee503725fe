import { expect } from "chai";
import { requests, responseCodes } from "#core/broker/protocol/codes";
import { Processes } from "#harness/servers/processes";
import { nameServer } from "#harness/servers/roles";
import { RemotingClient } from "#prod/clients/queues/remoting-client";

describe("e2e: the key-value pairs of a name server", function () {
  this.timeout(120_000);

  it("survive SIGKILL right after their acknowledgement", async () => {
    const processes = Processes.temporary("values");
    const settings = [`kvConfigPath=${processes.path("names/kvConfig.json")}`];
    const names = await nameServer(processes, { settings });
    const send = async (code: number, key: string, value = "") => {
      const client = new RemotingClient();
      return await client
        .send(names.address, code, { namespace: "n", key, value })
        .finally(() => client.close());
    };
    try {
      await names.start();
      for (const key of ["kept", "deleted"]) await send(requests.putValue, key, "ä");
      expect((await send(requests.deleteValue, "deleted")).code).to.equal(responseCodes.success);
      await names.stop("SIGKILL");
      await names.start();
      expect((await send(requests.getValue, "kept")).fields.value).to.equal("ä");
      expect((await send(requests.getValue, "deleted")).code).to.equal(responseCodes.notFound);
    } finally {
      await processes.dispose();
    }
  });
});
