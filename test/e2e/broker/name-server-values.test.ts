import fs from "node:fs";
import { expect } from "chai";
import { requests, responseCodes } from "#core/broker/protocol/codes";
import { Processes } from "#harness/servers/processes";
import { nameServer } from "#harness/servers/roles";
import { RemotingClient } from "#prod/clients/queues/remoting-client";
import { quorumlog } from "../support/run.ts";

describe("e2e: the key-value pairs of a name server", () => {
  it("survive SIGKILL right after their acknowledgement, and are restored from a backup", async () => {
    const processes = Processes.temporary("values");
    const [file, backup] = [processes.path("names/kvConfig.json"), processes.path("backup")];
    const settings = [`kvConfigPath=${file}`];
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
      const backUp = () => quorumlog(["backup", "--data", file, "--to", backup]);
      const restore = () => quorumlog(["restore", "--from", backup, "--generation", "1", "--data", file]);
      expect(`${(await backUp()).stdout}`).to.include("holds 1 key-value pair");
      await send(requests.deleteValue, "kept");
      expect(`${(await backUp()).stdout}`).to.include("holds 0 key-value pairs");
      await names.stop("SIGKILL");
      fs.writeFileSync(file, "{");
      expect((await backUp()).stderr).to.include("corrupt");
      expect((await restore()).stderr).to.include("exists");
      fs.rmSync(processes.path("names"), { recursive: true });
      expect((await restore()).code).to.equal(0);
      await names.start();
      expect((await send(requests.getValue, "kept")).fields.value).to.equal("ä");
    } finally {
      await processes.dispose();
    }
  });
});
