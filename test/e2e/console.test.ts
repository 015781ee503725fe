import { type ChildProcess, spawn } from "node:child_process";
import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { expect } from "chai";
import { type Browser, chromium, type Page } from "playwright-core";
import { portCount } from "#cli/dev/ports";
import { requests } from "#core/broker/protocol/codes";
import { freePortRange } from "#harness/free-ports";
import { stopOwned } from "#harness/processes";
import type { Process } from "#harness/servers/process";
import { Processes } from "#harness/servers/processes";
import { MetadataSession } from "#operate/inspect/collect/metadata-session";
import { plainAccess } from "#prod/clients/common/cluster-access";
import { LogClient } from "#prod/clients/log/log-client";
import { RemotingClient } from "#prod/clients/queues/remoting-client";
import { StreamClient } from "#prod/clients/streams/stream-client";
import { promised } from "#prod/platform/process/promised";
import { skipLoudly } from "../support/skip.ts";
import { program } from "./support/cluster.ts";
import type { Ready } from "./support/dev.ts";
import { jsonOf, quorumlog } from "./support/run.ts";

const html = '<img src=x onerror="document.title=1"><b>bold</b>';
/** A name has no slash, and a stream's has no angle bracket or space. */
const [znodeName, streamName] = ["<img src=x onerror=alert(1)>", `"onclick='alert(1)'&amp;#?`];

const executablePath = ["chromium", "google-chrome"]
  .flatMap((name) => (process.env.PATH ?? "").split(path.delimiter).map((folder) => path.join(folder, name)))
  .find((file) => fs.existsSync(file));

describe("e2e: the console of quorumlog dev, in a browser", function () {
  this.timeout(240_000);
  let data = "";
  let dev: Process | undefined;
  let ready: Ready;
  let browser: Browser | undefined;
  let page: Page;
  const complaints: string[] = [];
  const restarted: ChildProcess[] = [];
  const open = (hash: string) => page.goto(`${ready.console}#/${hash}`);
  const click = (name: string) =>
    page.locator("main").getByRole("link", { name, exact: true }).first().click();
  const press = (name: string) => page.getByRole("button", { name, exact: true }).click();
  const see = (selector: string, hasText: string | RegExp) =>
    page.locator(selector, { hasText }).first().waitFor();

  let processes: Processes;

  before(async function () {
    processes = Processes.temporary("commands");
    if (executablePath === undefined) skipLoudly(this, "no Chromium is installed");
    data = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-console-"));
    dev = processes.background([
      "quorumlog",
      "dev",
      "--data",
      data,
      "--base-port",
      String(await freePortRange(portCount)),
      "--json",
    ]);
    browser = await chromium.launch({ executablePath });
    ready = await dev.nextJson<Ready>();
    page = await browser.newPage({ timezoneId: "Asia/Tokyo" });
    page.setDefaultTimeout(120_000);
    page.on("pageerror", (error) => complaints.push(error.message));
    page.on("console", (message) => complaints.push(message.text()));
    page.on(
      "request",
      (request) => request.url().startsWith(ready.console) || complaints.push(request.url()),
    );
  });
  afterEach(async () => {
    expect(await page.locator("main img, main b").count(), "elements from users' bytes").to.equal(0);
    for (const width of [390, 1_024]) {
      await page.setViewportSize({ width, height: 800 });
      const overflowing = await page
        .locator("html, nav, .scroll, .lines, .facts")
        .evaluateAll((all) =>
          all.filter((node) => node.scrollWidth > node.clientWidth + 1).map((node) => node.className),
        );
      expect(overflowing, `cut off at ${width} px`).to.deep.equal([]);
    }
    expect(complaints.splice(0)).to.deep.equal([]);
  });
  after(async () => {
    await Promise.all([browser?.close(), ...restarted.map(stopOwned)]);
    await dev?.stop("SIGINT");
    if (data !== "") fs.rmSync(data, { recursive: true, force: true });
    await processes.dispose();
  });

  it("shows new entries of the log as text, and pages through old ones", async () => {
    await using client = new LogClient({ peers: ready.environment.QUORUMLOG_PEERS, timeoutMs: 60_000 });
    await client.appendBatch(Array.from({ length: 70 }, (_, n) => `entry ${n}.`));
    await open("log");
    await see(".tail .state", "live");
    await client.append(html);
    await see(".tail tbody tr:first-child", html);
    await click("Entries");
    await press("Load more");
    await see(".list td", "entry 0.");
  });

  it("shows new records of a stream as text, and the copies of its ledger", async () => {
    await using client = new StreamClient({
      namespace: ready.environment.QUORUMLOG_NAMESPACE,
      timeoutMs: 60_000,
    });
    await client.create(streamName);
    await client.append(streamName, "before");
    await open("streams");
    await click(streamName);
    await see(".tail td", "before");
    await client.append(streamName, html);
    await see(".tail tbody tr:first-child", html);
    await click("Records");
    await see(".list td", html);
    await click("Segments");
    await click("0");
    await see("h2", "Copies");
    expect(await page.locator(".list td:last-child").allTextContents())
      .to.have.length(3)
      .and.to.match(/^((\d+) of \2,?)+$/);
    expect(await client.append(streamName, "not fenced")).to.include({ segment: 1 });
  });

  it("searches a stream, formats a record, and shows its time in the chosen zone", async () => {
    await using client = new StreamClient({
      namespace: ready.environment.QUORUMLOG_NAMESPACE,
      timeoutMs: 60_000,
    });
    const name = "long".repeat(40);
    const txid = BigInt(Date.UTC(2025, 0, 1));
    const wanted = `{"id":9223372036854775807,"html":${JSON.stringify(html)},"name":"${name}"}`;
    await client.create(name);
    await Promise.all(
      [wanted, ...new Array(119).fill("other")].map((data) => client.append(name, data, { txid })),
    );
    await client.append(name, "confirms the others", { txid });
    await open("streams");
    await see(".list td", /^121$/);
    await click(name);
    await page.getByLabel("Search the records").fill("775807");
    await page.keyboard.press("Enter");
    await see(".list time", "2025-01-01 09:00:00");
    await press("Asia/Tokyo");
    await see(".list time", "2025-01-01 00:00:00");
    await page.locator("mark").click();
    await see(".lines div", /^"id": 9223372036854775807,$/);
    const [download] = await Promise.all([page.waitForEvent("download"), press("Download")]);
    expect(fs.readFileSync(await download.path(), "utf8")).to.equal(wanted);
  });

  it("shows the names and data of znodes as text, and filters them", async () => {
    const session = new MetadataSession(ready.environment.QUORUMLOG_METADATA, plainAccess, 60_000);
    await promised((done) => session.port.create(`/${znodeName}`, Buffer.from(html), "persistent", done));
    await session.close();
    await open("znodes");
    await page.getByLabel("Filter the children").fill("IMG");
    await page.keyboard.press("Enter");
    await see(".list h2", /Children 1$/);
    await click(znodeName);
    await see(".lines", html);
  });

  it("shows a topic's messages as text, and the lag of its consumers", async () => {
    const run = (input: string, ...args: string[]) =>
      quorumlog(["topic", ...args, "--json"], { env: ready.environment, input, timeoutMs: 90_000 });
    await run("", "create", "events", "--queues", "1");
    await run(`a\nb\n${html}\n`, "send", "events", "-", "--lines");
    const client = new RemotingClient();
    const [{ leader }] = jsonOf(await run("", "describe", "events")).queues;
    const offset = { consumerGroup: "billing", topic: "events", queueId: "0", commitOffset: "1" };
    await client.send(leader, requests.updateConsumerOffset, offset).finally(() => client.close());
    await open("topics");
    await see(".list td", "events");
    expect(await page.locator(".list").textContent()).not.to.include("TBW102");
    await click("events");
    await click("Consumer groups");
    await click("billing");
    await see(".facts", /^Waiting2In flight0Retrying0Dead0Lag2Rate/);
    await click("RaftNode00 / 0");
    await see(".list td", html);
    await page.getByRole("link", { name: "Consumers" }).click();
    await see(".list td", "billing");
  });

  for (const scheme of ["http", "https"])
    it(`works only below its token if it holds credentials, over ${scheme}`, async () => {
      const certs = path.join(data, "certs");
      const https = ["--https-cert", `${certs}/n0.pem`, "--https-key", `${certs}/n0-key.pem`];
      if (scheme === "https") expect((await quorumlog(["certs", "--out", certs])).code).to.equal(0);
      const guarded = processes.background(
        ["quorumlog", "console", "--port", "0", "--json", ...(scheme === "https" ? https : [])],
        { ...ready.environment, ROCKETMQ_ACCESS_KEY: "operator", ROCKETMQ_SECRET_KEY: "secret-key" },
      );
      const { url } = await guarded.nextJson<{ url: string }>();
      expect(url).to.match(new RegExp(`^${scheme}://127.0.0.1:\\d+/[\\da-f]{48}/$`));
      const tab = await browser.newPage({ ignoreHTTPSErrors: true });
      tab.setDefaultTimeout(120_000);
      const strays: string[] = [];
      tab.on("response", (one) => (one.ok() && one.url().startsWith(url)) || strays.push(one.url()));
      tab.on("pageerror", (error) => strays.push(error.message));
      const shows = (selector: string, hasText: string) =>
        tab.locator(selector, { hasText }).first().waitFor();
      await tab.goto(url);
      await shows(".health", "Healthy");
      await tab.locator("nav").getByRole("link", { name: "Log", exact: true }).click();
      await shows(".tail .state", "live");
      await tab.reload();
      await shows(".tail .state", "live");
      expect(strays.splice(0)).to.deep.equal([]);
      for (const outside of ["/", "/api/live", "/main.js"])
        expect((await tab.goto(new URL(outside, url).href)).status(), outside).to.equal(403);
      await tab.close();
      await guarded.stop("SIGINT");
    });

  it("shows a killed leader and a lost bookie, until they are back", async () => {
    await open("");
    await see(".health", "Healthy");
    const leader = await page.locator('[data-role="log"] tr:has(.leader) .name').textContent();
    const node = ready.services.filter(({ role }) => role === "log")[Number(leader.slice(1))];
    const bookie = ready.services.find(({ role }) => role === "bookie");
    for (const { pid } of [node, bookie]) process.kill(pid, "SIGKILL");
    await see(".problem", `Log node ${leader} (${node.address}) is down.`);
    await see(".problem", `Bookie ${bookie.address} is down.`);
    await see('[data-role="log"] header', new RegExp(`2 of 3 ready, leader (?!${leader})`));
    await see(".changes li", "The log is led by");
    await see(".health", "Degraded");
    for (const [role, name] of [
      ["log", `log-${leader}`],
      ["bookie", "bookie-1"],
    ]) {
      const args = [program, "serve", role, "--config", path.join(data, `${name}.conf`)];
      restarted.push(spawn(process.execPath, args, { stdio: "ignore" }));
    }
    await see(".health", "Healthy");
    await see('[data-role="bookie"] header', "3 of 3 ready");
    expect(await page.locator(".problem.warning, .problem.critical").count()).to.equal(0);
    expect(await page.locator(".chart canvas").count()).to.equal(8);
  });
});
