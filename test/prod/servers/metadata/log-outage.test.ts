import { setTimeout as pause } from "node:timers/promises";
import { expect } from "chai";
import type { SessionState } from "#core/io/metadata";
import { logMetadataOutage } from "#prod/servers/metadata/log-outage";

describe("the log of a service without metadata servers", () => {
  it("reports a lasting outage once, and its end", async () => {
    const lines: string[] = [];
    const tell = (line: string): void => void lines.push(line);
    let say: (state: SessionState) => void = () => undefined;
    const metadata = {
      onSession: (listener: (state: SessionState) => void) => {
        say = listener;
        return () => {
          say = () => undefined;
        };
      },
    };
    const end = logMetadataOutage(metadata, "zk1:2181", { warn: tell, info: tell } as never, 20);
    say("suspended");
    say("connected");
    await pause(60);
    expect(lines, "a server was restarted, and another one took over").to.deep.equal([]);
    say("suspended");
    await pause(60);
    say("suspended");
    say("expired");
    say("connected");
    expect(lines).to.have.length(2);
    expect(lines[0]).to.contain("no metadata server has responded at zk1:2181");
    expect(lines[1]).to.contain("is responding again");
    say("suspended");
    end();
    await pause(60);
    expect(lines, "it was stopped").to.have.length(2);
  });
});
