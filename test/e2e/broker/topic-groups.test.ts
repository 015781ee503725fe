import * as fs from "node:fs";
import { expect } from "chai";
import { freePorts } from "#harness/free-ports";
import { retry } from "#harness/processes";
import { Processes } from "#harness/servers/processes";
import { brokers, nameServer } from "#harness/servers/roles";
import { startAll } from "#harness/servers/server";
import { QueueClient, Refusal } from "#prod/index";
import { quorumlog } from "../support/run.ts";

const hostile = "red\u001b[31m\nline";
const admin = { accessKey: "operator", secretKey: "secret-of-operator" };
const acl = `accounts:
  - { accessKey: operator, secretKey: secret-of-operator, admin: true }
  - { accessKey: stranger, secretKey: secret-of-stranger, defaultTopicPerm: DENY, defaultGroupPerm: DENY }
`;

/** The tests follow one queue, on two broker groups that require access keys. */
describe("e2e: the commands, console and metrics of consumer groups", () => {
  let processes: Processes;
  let servers = [];
  let client: QueueClient;
  let env = {};
  let consoleUrl = "";
  const ids = new Map<string, string>();

  const topic = async (args: string, more = {}) => {
    const ran = await quorumlog(["topic", ...args.split(" ")], {
      env: { ...env, ...more },
      timeoutMs: 90_000,
    });
    return { ...ran, stdout: ran.stdout.toString() };
  };
  const rowsOf = async (args: string) => {
    const { code, stdout, stderr } = await topic(`${args} --json`);
    expect(code, stderr).to.equal(0);
    return stdout.split("\n").flatMap((line) => (line === "" ? [] : JSON.parse(line)));
  };
  const metric = async (name: string) => {
    const pages = await Promise.all(servers.map((server) => server.metrics(60_000)));
    return pages.reduce((sum, page) => sum + (page.get(`quorumlog_broker_${name}`) ?? 0), 0);
  };
  const page = (route: string) =>
    retry("the console", async () => {
      const response = await fetch(`${consoleUrl}api/page/${route}`);
      if (!response.ok) throw new Error(await response.text());
      return await response.json();
    });
  const textOf = (cell) => String(cell.text ?? cell);
  /** Runs a worker until it has received a number of jobs. */
  const work = async (name: string, group: string, count: number, handler) => {
    const stop = new AbortController();
    const jobs = [];
    const options = { group, backoffMs: 3_600_000, signal: stop.signal, onError: () => undefined };
    await client.work(name, options, (job) => {
      if (jobs.push(job) === count) stop.abort();
      handler(job);
    });
    return jobs;
  };
  const refuse = () => {
    throw new Refusal("refused");
  };

  before(async () => {
    processes = Processes.temporary("groups");
    fs.writeFileSync(processes.path("acl.yml"), acl, { mode: 0o600 });
    const names = await nameServer(processes);
    const common = ["aclEnable=true", `aclFile=${processes.path("acl.yml")}`, "maxUnacknowledgedMessages=3"];
    servers = [];
    for (const name of ["a", "b"]) {
      const group = { nameServers: names.address, peerPorts: await freePorts(1) };
      const settings = [`brokerName=${name}`, ...common];
      servers.push(...(await brokers(processes, group, { settings, isMonitored: true })));
    }
    await names.start();
    await startAll(servers);
    await Promise.all(servers.map((server) => server.ready()));
    env = {
      NAMESRV_ADDR: names.address,
      QUORUMLOG_TIMEOUT: "60s",
      ROCKETMQ_ACCESS_KEY: admin.accessKey,
      ROCKETMQ_SECRET_KEY: admin.secretKey,
    };
    const web = processes.background(["quorumlog", "console", names.address, "--port", "0", "--json"], env);
    consoleUrl = (await web.nextJson()).url;
    client = new QueueClient({ nameServers: names.address, timeoutMs: 60_000, ...admin });
    processes.onStop(() => client.close());
    for (const name of ["mail", "sms"]) await client.create(name, { queues: 1 });
    // Successive sends alternate between the broker groups.
    for (const text of [hostile, "dead", "later", "fine"])
      ids.set(text, (await client.send("mail", text, { headers: { to: "a" } })).id);
    await work("mail", "workers", 4, ({ text }) => {
      if (text === "later") throw new Error("later");
      if (text !== "fine") refuse();
    });
    await client.send("sms", "fine");
    await work("sms", "workers", 1, () => undefined);
    for (let job = 0; job < 5; job++) await client.send("mail", "waits");
    await client.send("mail", "tomorrow", { delayMs: 86_400_000 });
  });
  after(() => processes.dispose());

  it("sums the counts over the broker groups, and counts each dead letter for its topic", async () => {
    const counts = { group: "workers", inFlight: 0, scheduled: 1, paused: false, stopped: false };
    expect(await rowsOf("groups")).to.deep.equal([
      { ...counts, topic: "mail", waiting: 5, retrying: 1, dead: 2 },
      { ...counts, topic: "sms", waiting: 0, retrying: 0, dead: 0, scheduled: 0 },
    ]);
    expect((await topic("groups mail")).stdout).to.equal(
      "group\ttopic\twaiting\tin flight\tretrying\tdead\tscheduled\nworkers\tmail\t5\t0\t1\t2\t1\n",
    );
    const messages = (state) =>
      metric(`consumer_messages{consumer_group="workers",topic="mail",state="${state}"}`);
    expect(await Promise.all(["waiting", "in-flight", "retrying"].map(messages))).to.deep.equal([5, 0, 1]);
    expect(await metric('dead_letters{consumer_group="workers"}')).to.equal(2);
    expect(await metric('scheduled_messages{topic="mail"}')).to.equal(1);
    const total = { waiting: 5, inFlight: 0, retrying: 1, scheduled: 1, dead: 2, isPaused: false };
    expect(await client.counts("workers")).to.deep.equal(total);
  });

  it("shows the counts in the console", async () => {
    const [{ head, rows }] = (await page("consumers")).tables;
    const names = "Unfinished,Waiting,In flight,Retrying,Scheduled,Dead";
    expect(head.slice(0, 9).join()).to.equal(`Consumer group,State,Topics,${names}`);
    expect(rows.map((row) => row.slice(0, 9).map(textOf).join())).to.deep.equal(["workers,,2,6,5,0,1,1,2"]);
    const { facts } = await page("consumer?group=workers");
    expect(
      facts
        .slice(0, 6)
        .map(([, value]) => textOf(value))
        .join(),
    ).to.equal("6,5,0,1,1,2");
    const [dead] = (await page("consumer?group=workers&show=dead")).tables;
    expect(dead.rows.map((row) => textOf(row[4]))).to.deep.equal(["Refusal: refused", "Refusal: refused"]);
  });

  it("lists dead letters with their topic, and escapes their data", async () => {
    expect((await topic("dead-letters workers")).stdout.trimEnd().split("\n"))
      .to.have.length(2)
      .and.to.include(`${ids.get("dead")}  mail  dead  1 attempt  Refusal: refused`)
      .and.not.to.match(/\p{Cc}/u);
    const rows = await rowsOf("dead-letters workers");
    expect(rows[0]).to.nested.include({ attempts: 1, "error.message": "refused" }).and.include.keys("diedAt");
    expect(rows.map(({ id, topic, headers, data }) => ({ id, topic, headers, data }))).to.have.deep.members(
      [hostile, "dead"].map((data) => ({ id: ids.get(data), topic: "mail", headers: { to: "a" }, data })),
    );
    expect(await rowsOf("dead-letters workers --count 1")).to.have.length(1);
    expect((await rowsOf("tail %DLQ%workers")).map(({ originalTopic }) => originalTopic)).to.deep.equal([
      "mail",
      "mail",
    ]);
  });

  it("reports invalid names, missing topics and denied access, and finds no dead letters of a new group", async () => {
    expect((await topic("replay a.b")).code).to.equal(64);
    expect(await topic("groups missing")).to.include({ code: 1, stdout: "" });
    const stranger = { ROCKETMQ_ACCESS_KEY: "stranger", ROCKETMQ_SECRET_KEY: "secret-of-stranger" };
    for (const args of [
      "groups mail",
      "dead-letters workers",
      "replay workers",
      "pause workers",
      "retries workers mail",
    ]) {
      const { code, stdout, stderr } = await topic(args, stranger);
      expect([code, stdout, stderr.split("\n")[0]]).to.deep.equal([
        1,
        "",
        `quorumlog topic ${args.split(" ")[0]}: not-authorised`,
      ]);
    }
    expect(await rowsOf("replay new")).to.deep.equal([{ group: "new", replayed: 0 }]);
  });

  it("replays dead letters, which then no longer count", async () => {
    expect(await topic("replay workers")).to.include({ code: 0, stdout: "replayed 2 dead letters\n" });
    const jobs = await work("mail", "workers", 7, () => undefined);
    expect(
      jobs.filter(({ text }) => text !== "waits").map(({ id, attempt }) => [id, attempt]),
    ).to.have.deep.members([hostile, "dead"].map((text) => [ids.get(text), 1]));
    expect(await rowsOf("dead-letters workers")).to.deep.equal([]);
    expect((await rowsOf("groups mail"))[0]).to.include({ waiting: 0, retrying: 1, dead: 0 });
    expect(await metric('dead_letters{consumer_group="workers"}')).to.equal(0);
  });

  it("reports a group that its limit has stopped", async () => {
    await work("mail", "stuck", 6, () => {
      throw new Error("failed");
    });
    const { code, stderr } = await topic("groups mail");
    expect([code, stderr]).to.deep.equal([
      0,
      "stuck gets no new messages of mail: it has reached maxUnacknowledgedMessages.\n",
    ]);
    expect(await metric('consumer_stopped{consumer_group="stuck",topic="mail"}')).to.equal(2);
    const { facts, notices } = await page("consumer?group=stuck");
    expect(facts[1]).to.deep.equal(["Waiting", 3]);
    expect(notices[0].text).to.include("limit of unacknowledged messages of mail");
    expect(textOf((await page("consumers?filter=stuck")).tables[0].rows[0][1])).to.equal("stopped");
  });

  it("counts dead letters whose topic has been deleted", async () => {
    await work("sms", "audit", 1, refuse);
    await rowsOf("delete sms --yes");
    expect(await metric('dead_letters{consumer_group="audit"}')).to.equal(1);
    expect((await page("consumer?group=audit")).facts[5].map(textOf)).to.deep.equal(["Dead", "1"]);
  });
});
