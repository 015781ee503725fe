import { type ChildProcess, spawn } from "node:child_process";
import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { expect } from "chai";
import { type Browser, chromium, type Page } from "playwright-core";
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
import { QueueClient, Refusal } from "#prod/index";
import { portCount } from "#prod/platform/process/hosts";
import { promised } from "#prod/platform/process/promised";
import { chromiumPath } from "../support/chromium.ts";
import { program } from "./support/cluster.ts";
import type { Ready } from "./support/dev.ts";
import { jsonOf, quorumlog } from "./support/run.ts";

const html = '<img src=x onerror="document.title=1"><b>bold</b>';
/** A name has no slash, and a stream's has no angle bracket or space. */
const [znodeName, streamName] = ["<img src=x onerror=alert(1)>", `"onclick='alert(1)'&amp;#?`];

describe("e2e: the console of quorumlog dev, in a browser", () => {
  let data = "";
  let dev: Process | undefined;
  let ready: Ready;
  let browser: Browser | undefined;
  let page: Page;
  const complaints: string[] = [];
  const restarted: ChildProcess[] = [];
  const killed: number[] = [];
  const open = (hash: string) => page.goto(`${ready.console}#/${hash}`);
  const click = (name: string) =>
    page.locator("main").getByRole("link", { name, exact: true }).first().click();
  const press = (name: string) => page.getByRole("button", { name, exact: true }).click();
  const see = (selector: string, hasText: string | RegExp) =>
    page.locator(selector, { hasText }).first().waitFor();

  const column = (at: number) => page.locator(`tr.record td:nth-child(${at})`).allTextContents();
  const focused = () => page.locator(":focus").textContent();
  const connectLog = () => new LogClient({ peers: ready.environment.QUORUMLOG_PEERS, timeoutMs: 60_000 });
  const connectQueues = () =>
    new QueueClient({ nameServers: ready.environment.NAMESRV_ADDR, timeoutMs: 60_000 });
  /** Runs a worker until it has received a number of jobs. */
  const work = async (client: QueueClient, topic: string, options: object, count: number, handler) => {
    const stop = new AbortController();
    let left = count;
    await client.work(
      topic,
      { backoffMs: 1, signal: stop.signal, onError: () => undefined, ...options },
      (job) => {
        if (--left === 0) stop.abort();
        handler(job);
      },
    );
  };
  /** The browser logs each request that fails. */
  const forgetFailedRequests = () =>
    complaints.splice(
      0,
      complaints.length,
      ...complaints.filter((text) => !text.startsWith("Failed to load resource")),
    );

  let processes: Processes;

  before(async function () {
    processes = Processes.temporary("commands");
    const executablePath = chromiumPath(this);
    data = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-console-"));
    dev = processes.background([
      "quorumlog",
      "dev",
      "log",
      "streams",
      "brokers",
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
    await using client = connectLog();
    await client.appendBatch(Array.from({ length: 70 }, (_, n) => `entry ${n}.`));
    await open("log");
    await see(".tail .state", "live");
    await client.append(html);
    await see(".tail tbody tr:first-child", html);
    await click("Entries");
    await press("Load more");
    await see(".list td", "entry 0.");
  });

  it("shows what was appended during a pause of the tail, or notes a gap", async () => {
    await using client = connectLog();
    const append = (name: string, length: number) =>
      client.appendBatch(Array.from({ length }, (_, n) => `${name} ${n}.`));
    await open("log");
    await see(".tail .state", "live");
    await press("Pause");
    await append("missed", 60);
    await press("Resume");
    await see(".tail tbody tr:first-child", "missed 59.");
    expect((await column(4)).slice(0, 61)).to.deep.equal([
      ...Array.from({ length: 60 }, (_, n) => `missed ${59 - n}.`),
      html,
    ]);
    expect(await page.locator(".gap").count()).to.equal(0);
    await press("Pause");
    await append("many", 250);
    await press("Resume");
    await see(".tail tbody tr:last-child", "Some records were skipped here");
    await see(".facts", `Last index${await client.readIndex()}`);
  });

  it("returns to the same place in a listing, and keeps the focus", async () => {
    await open("log?show=entries");
    await see(".list h2", "Listed just now");
    await press("Refresh");
    await page.locator('main[aria-busy="false"]').waitFor();
    expect(await focused()).to.equal("Refresh");
    for (const last of [99, 149]) {
      await press("Load more");
      await page.locator("tr.record").nth(last).waitFor();
      expect(await focused()).to.equal("Load more");
    }
    expect(await page.title()).to.match(/Log · Entries · quorumlog$/);
    await page.locator("tr.record").nth(120).click();
    const link = page.getByRole("link", { name: "Link", exact: true });
    await link.scrollIntoViewIfNeeded();
    const top = await page.evaluate("scrollY");
    await link.click();
    await see("h1", /^Log \/ \d+$/);
    expect(await page.title()).to.match(/\d+ · Log · quorumlog$/);
    await page.goBack();
    await see(".expansion", "many 129.");
    expect([await page.locator("tr.record").count(), await page.evaluate("scrollY")]).to.deep.equal([
      150,
      top,
    ]);
    expect(top).to.be.above(1_000);
    await see(".list h2", /Listed \d+ s ago/);
  });

  it("notes where a search began, and keeps the form after a typo", async () => {
    await open("log?show=entries");
    const submit = async (label: string, text: string) => {
      await page.getByLabel(label).fill(text);
      await page.keyboard.press("Enter");
    };
    await submit("From index", "2oo");
    await see("footer .bad", "is not a whole number");
    await submit("From index", "200");
    await see("tr.record:first-child td", /^200$/);
    await submit("Search the entries", "entry 32.");
    await see("footer", "left out any earlier entries");
    await click("Search all entries");
    await see("mark", "entry 32.");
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
    await press("Pause");
    await Promise.all(Array.from({ length: 30 }, (_, n) => client.append(streamName, `missed ${n}`)));
    await press("Resume");
    await see(".tail tbody tr:first-child", "missed 29");
    expect(await column(4)).to.have.length(32);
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

  it("follows a stream that was deleted and created again during a pause", async () => {
    await using client = new StreamClient({
      namespace: ready.environment.QUORUMLOG_NAMESPACE,
      timeoutMs: 60_000,
    });
    await client.create("again");
    for (const data of ["old 1", "old 2"]) await client.append("again", data);
    await open("stream?name=again");
    await see(".tail td", "old 2");
    await press("Pause");
    await client.delete("again");
    await client.create("again");
    await client.append("again", "new 1");
    await press("Resume");
    await see(".tail td", "new 1");
    forgetFailedRequests();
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
    expect(download.suggestedFilename()).to.match(/long-1-\d+-0\.json$/);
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

  it("shows a topic's messages as text, and the progress of its consumers", async () => {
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
    await see(".facts", /^Unfinished2Waiting2In flight0Retrying0Scheduled0Dead0Rate/);
    await click("Queues");
    await click("RaftNode00 / 0");
    await see(".list td", html);
    await page.getByRole("link", { name: "Consumers" }).click();
    await see(".list td", "billing");
  });

  it("follows a topic, with the keys of its jobs and its current figures", async () => {
    await using client = connectQueues();
    await client.create("orders", { queues: 4 });
    await open("topics");
    await click("orders");
    await see(".tail .empty:visible", "No records yet");
    await client.send("orders", html, { key: `key ${html}` });
    await see(".tail .state", "live");
    await see(".tail td:nth-child(4)", `key ${html}`);
    await press("Pause");
    for (let n = 0; n < 60; n++) await client.send("orders", `order ${n}`);
    await client.send("orders", "reminder", { delayMs: 3_600_000 });
    await press("Resume");
    await see(".tail tbody tr:first-child", "order 59");
    expect(await column(8)).to.deep.equal([...Array.from({ length: 60 }, (_, n) => `order ${59 - n}`), html]);
    await see(".facts", "Messages61Scheduled1");
  });

  it("keeps a group's counts current, and shows that it is paused", async () => {
    await using client = connectQueues();
    await work(client, "orders", { group: "packers" }, 1, () => undefined);
    await client.pause("packers");
    await open("consumers");
    await see("tbody tr", /^packerspaused1/);
    await click("packers");
    await see(".problem", "quorumlog topic resume packers");
    await see(".facts", /^Unfinished60Waiting60In flight0Retrying0Scheduled1Dead0/);
    await page.getByRole("link", { name: "orders" }).focus();
    await client.resume("packers");
    await work(client, "orders", { group: "packers" }, 60, () => undefined);
    await see(".facts", /^Unfinished0Waiting0/);
    await see("tbody tr", /^orders000010/);
    expect([await page.locator(".problem").count(), await focused()]).to.deep.equal([0, "orders"]);
  });

  it("shows why jobs died, and a command that replays one", async () => {
    await using client = connectQueues();
    await client.create("hooks");
    const fail = ({ text }) => {
      throw text === "refused"
        ? new Refusal("no such customer")
        : new TypeError(html, { cause: new Error("expired") });
    };
    for (const attempts of [1, 2, 3]) {
      await client.send("hooks", `job ${attempts}`, { key: `customer-${attempts}` });
      await work(client, "hooks", { group: "senders", attempts }, attempts, fail);
    }
    await client.send("hooks", "refused");
    await work(client, "hooks", { group: "senders", attempts: 5 }, 1, fail);
    await open("consumers");
    await click("senders");
    await click("4");
    await see("h2", "Dead jobs");
    expect(await column(4), "attempts").to.deep.equal(["1", "3", "2", "1"]);
    expect((await column(5)).slice(0, 2)).to.deep.equal([
      "Refusal: no such customer",
      `TypeError: ${html}, caused by Error: expired`,
    ]);
    await page.locator("tr.record", { hasText: "job 2" }).click();
    await see(".expansion .error", html);
    await click("Link");
    await see("h1", "Consumers / senders / Dead jobs / ");
    await see(".facts", /^StatedeadTopichooksKeycustomer-2Attempts2Sent.*First failed.*Died/);
    expect(await page.locator(".error pre").textContent()).to.equal(
      `TypeError: ${html}\ncaused by Error: expired`,
    );
    await page.getByText("Stack trace").click();
    await see(".trace pre:visible", "console.test.ts");
    const command = await page
      .locator(".command", { hasText: "Replay this job" })
      .locator("pre")
      .textContent();
    const [name, ...args] = command.split(" ");
    expect(name).to.equal("quorumlog");
    expect(jsonOf(await quorumlog([...args, "--json"], { timeoutMs: 90_000 }))).to.include({ replayed: 1 });
    await see(".facts", /^Statereplayed/);
    expect(await page.locator(".command").count()).to.equal(0);
    await click("Dead jobs");
    await see(".facts", "Retrying1Scheduled0Dead3");
    expect(await column(7)).to.deep.equal(["refused", "job 3", "job 1"]);
  });

  it("dates its figures, and says why, when the console has stopped", async () => {
    const other = processes.background(["quorumlog", "console", "--port", "0", "--json"], ready.environment);
    const tab = await browser.newPage();
    tab.setDefaultTimeout(120_000);
    await tab.goto(`${(await other.nextJson<{ url: string }>()).url}#/topic?topic=orders`);
    await tab.locator(".tail .state", { hasText: "live" }).waitFor();
    await other.stop("SIGINT");
    for (const selector of [".problem", ".tail .state"])
      await tab.locator(selector, { hasText: "The console does not respond" }).waitFor();
    await tab.locator(".age", { hasText: /Updated \d+ s ago/ }).waitFor();
    await tab.getByRole("button", { name: "Refresh" }).click();
    await tab.locator(".failure", { hasText: "The console does not respond" }).waitFor();
    await tab.close();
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
    killed.push(node.pid, bookie.pid);
    for (const pid of killed) process.kill(pid, "SIGKILL");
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

  /** Those that an earlier test has killed run as `restarted`. */
  const kill = (role: string, count: number): void => {
    const pids = [
      ...ready.services.filter((service) => service.role === role).map(({ pid }) => pid),
      ...restarted.filter(({ spawnargs }) => spawnargs.includes(role)).map(({ pid }) => pid),
    ];
    for (const pid of pids.filter((pid) => !killed.includes(pid)).slice(0, count))
      process.kill(pid, "SIGKILL");
  };

  it("shows an outage of the log in its tail", async () => {
    await open("log");
    await see(".tail .state", "live");
    kill("log", 2);
    await see(".tail .state.bad", "has no quorum");
    await see(".problem", "has no quorum");
    await open("");
    forgetFailedRequests();
  });

  it("shows an outage of the bookies instead of an empty stream", async () => {
    kill("bookie", 3);
    await see(".problem", "No bookie");
    await open(`stream?${new URLSearchParams({ name: streamName })}`);
    await see(".tail .state.bad", "No bookie");
    await see(".problem", "No bookie");
    expect(await page.locator(".tail .empty:visible").count()).to.equal(0);
    await open("");
    forgetFailedRequests();
  });
});
