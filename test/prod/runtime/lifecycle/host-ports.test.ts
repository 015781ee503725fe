import * as fs from "node:fs";
import * as path from "node:path";
import { expect } from "chai";
import type { Listener } from "#core/io/network";
import { hostPorts } from "#prod/runtime/lifecycle/host-ports";
import { freePort } from "../../../support/free-ports.ts";
import { ignoredEvents } from "../../../support/ignored-events.ts";
import { temporaryDirectory } from "../../../support/temporary-directory.ts";

describe("the host's ports", () => {
  const directory = temporaryDirectory("ports");

  it("can run a service: a frame arrives over the network and is written to disk", async () => {
    const address = `127.0.0.1:${await freePort()}`;
    const { disk, network } = hostPorts(directory);
    let listener: Listener | undefined;
    const written = new Promise<Error | undefined>((resolve) => {
      const keep = (frame: Uint8Array): void =>
        disk.open("frame", "new", (error, file) => {
          if (error !== undefined) return resolve(error);
          file.writeSynced(0, [frame], (failed) => file.close(() => resolve(failed)));
        });
      listener = network.listen(
        address,
        () => ({ ...ignoredEvents, frame: keep }),
        (refused) => refused && resolve(refused),
      );
    });
    const client = hostPorts(directory).network.connect(address, "client", ignoredEvents);
    client.send(new TextEncoder().encode("a ticket, please"));
    expect(await written).to.equal(undefined);
    client.close();
    listener?.close();
    expect(fs.readFileSync(path.join(directory, "frame"), "utf8")).to.equal("a ticket, please");
  });
});
