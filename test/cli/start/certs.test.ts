import * as fs from "node:fs";
import * as path from "node:path";
import { expect } from "chai";
import { quorumlog } from "../../e2e/support/run.ts";
import { temporaryDirectory } from "../../support/temporary-directory.ts";

describe("quorumlog certs", () => {
  const directory = temporaryDirectory("certs");
  before(async () => {
    expect((await certs()).code).to.equal(0);
  });

  const certs = (...args: readonly string[]) =>
    quorumlog(["certs", "--out", path.join(directory, "certs"), ...args]);

  it("does not report a role or host that a kept certificate does not have @slow", async () => {
    const role = await certs("--client", "writer=read");
    expect([role.code, role.stdout.toString()]).to.deep.equal([78, ""]);
    expect(role.stderr).to.match(
      /bad-configuration\n.*belongs to "writer" \(append\), not to "writer" \(read\).*--renew/,
    );
    const json = await certs("--client", "writer=read", "--json");
    expect(json.stderr).to.match(
      /\n\{"error":\{"code":"bad-configuration","retry":"never","message":".*"\}\}\n$/,
    );
    const host = await certs("--peers", "n0-10.0.0.1:40911");
    expect(host.code).to.equal(78);
    expect(host.stderr).to.match(/n0\.pem is not for 10\.0\.0\.1/);
    expect((await certs("--client", "writer=read", "--renew")).code).to.equal(0);
    expect((await certs("--client", "writer=read")).code).to.equal(0);
  });

  it("creates a stream cluster's certificates and login, and never replaces the password @slow", async () => {
    const out = path.join(directory, "stream");
    const run = (...more: string[]) =>
      quorumlog(["certs", "--out", out, "--stream-cluster", "a.example, [::1]", ...more]);
    expect((await run()).stdout.toString()).to.match(/zk2 .*bookie2 .*proxy2 .*zkLoginFile=/s);
    const login = path.join(out, "login.jaas");
    const before = fs.readFileSync(login, "utf8");
    expect(fs.statSync(login).mode & 0o777).to.equal(0o600);
    fs.rmSync(login);
    expect((await run("--renew")).code).to.equal(0);
    expect(fs.readFileSync(login, "utf8")).to.equal(before);
    expect((await run("--login", "other")).code).to.equal(78);
  });

  it("refuses duplicate names, names that collide with other files, and invalid hosts", async () => {
    const wrong: readonly [args: readonly string[], told: RegExp][] = [
      [["--client", "a=read", "--client", "a=admin"], /a is given twice/],
      [["--client", "x=read", "--client", "x-key=admin"], /a client cannot be called x-key/],
      [["--peers", "n0-a:1;n0-b:2"], /n0 is given twice/],
      [["--host", "::zz"], /::zz is neither a host name nor an address/],
      [["--host", ":"], /neither a host name nor an address/],
      [["--host", "300.1.1.1"], /300\.1\.1\.1 is neither/],
      [["--peers", "n0-[::zz]:1"], /::zz is neither/],
    ];
    await Promise.all(
      wrong.map(async ([args, reported]) => {
        const ran = await certs(...args);
        expect(ran.code, args.join(" ")).to.equal(64);
        expect(ran.stderr).to.match(reported);
      }),
    );
  });
});
