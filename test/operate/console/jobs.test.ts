import { execFileSync } from "node:child_process";
import { expect } from "chai";
import { requests } from "#core/broker/protocol/codes";
import { decodeMessages } from "#core/broker/protocol/message";
import { BrowserClients } from "#operate/console/browse/clients";
import { outagesOf, pages, tails } from "#operate/console/browse/views";
import { plainAccess } from "#prod/clients/common/cluster-access";
import { InProcessCluster } from "../../prod/servers/broker/support/in-process-cluster.ts";
import { needsUnix } from "../../support/skip.ts";
import { snapshotOf } from "../inspect/snapshots.ts";

const textOf = (cell): string => String(cell.text ?? cell);

describe("the console's pages of jobs", () => {
  let cluster: InProcessCluster;
  let clients: BrowserClients;
  let absentGroups: string[];
  let left: AbortController;
  beforeEach(async () => {
    cluster = await new InProcessCluster(undefined, {}, 1_000).start();
    clients = new BrowserClients({ access: plainAccess });
    absentGroups = [];
    left = new AbortController();
  });
  afterEach(async () => {
    left.abort();
    await Promise.all([clients.close(), cluster.stop()]);
  });

  function visitOf(view: string, query: object) {
    const { names: name, broker: address } = cluster.addresses;
    const brokers = [{ group: "g", address, isLeader: true }];
    const snapshot = snapshotOf({ nameServers: [{ name, brokers, report: { absentGroups } }] });
    return { view, query, snapshot, clients, signal: left.signal };
  }
  const open = (view: string, query: object = {}) => pages.get(view)(visitOf(view, query));
  const failureOf = (view: string, query: object) => open(view, query).catch((error) => error);
  const factsOf = ({ facts }) => Object.fromEntries(facts.map(([name, value]) => [name, textOf(value)]));
  const rowsOf = ({ tables: [{ head, rows }] }) =>
    rows.map((row) => Object.fromEntries(head.map((name, at) => [name, textOf(row[at])])));
  const deadJobs = (query: object = {}) => open("consumer", { group: "w", show: "dead", ...query });
  const bodiesOf = (page) => rowsOf(page).map(({ Body }) => Body);

  function ask(code: number, topic: string, fields: object) {
    const all = Object.entries({ consumerGroup: "w", topic, ...fields });
    return cluster.broker.ask(code, Object.fromEntries(all.map(([name, value]) => [name, String(value)])));
  }
  /** Pops all that a topic has, and finishes each with the request that `codeOf` returns for its number. */
  function work(topic: string, codeOf: (at: number) => number) {
    const error = JSON.stringify({ name: "Error", message: 'no "route"\nto host', causes: [] });
    for (let at = 0; ;) {
      const { fields, body } = ask(requests.popMessage, topic, { maxMsgNums: 32, invisibleTime: 3_600_000 });
      if (decodeMessages(body).length === 0) return;
      for (const extraInfo of fields.receipts.split(" "))
        expect(
          ask(codeOf(at++), topic, { extraInfo, error, retry: true, invisibleTime: 3_600_000 }).code,
        ).to.equal(0);
    }
  }
  function sendDead(topic: string, texts: readonly string[], properties = {}) {
    for (const text of texts) cluster.broker.send(topic, text, properties);
    work(topic, () => requests.sendMessageBack);
  }
  const resolve = (offset: number, resolution: string) =>
    expect(ask(requests.resolveDeadLetter, "%DLQ%w", { queueId: 0, offset, resolution }).code).to.equal(0);

  it("list a job that has died again once, and mark its first letter in the dead-letter topic", async () => {
    sendDead("t", ["a", "b", "c", "d", "e"]);
    for (let offset = 0; offset < 5; offset++) resolve(offset, "replayed");
    work("t", () => requests.sendMessageBack);
    expect(bodiesOf(await deadJobs()))
      .to.have.members(["a", "b", "c", "d", "e"])
      .and.have.length(5);
    expect(rowsOf(await open("consumers"))[0]).to.include({ Topics: "1", Unfinished: "0", Dead: "5" });
    const states = rowsOf(await open("topic", { topic: "%DLQ%w", from: "" })).map(({ State }) => State);
    expect(states).to.deep.equal([...new Array(5).fill("replayed"), ...new Array(5).fill("dead")]);
  });

  it("find the dead jobs among many that were discarded, and search their errors @slow", async () => {
    sendDead(
      "t",
      Array.from({ length: 400 }, (_, n) => `${n}`),
    );
    for (let offset = 1; offset < 399; offset++) resolve(offset, "discarded");
    expect(bodiesOf(await deadJobs())).to.deep.equal(["399", "0"]);
    expect(bodiesOf(await deadJobs({ from: "", search: 'no "route"' }))).to.deep.equal(["0", "399"]);
  });

  it("count and list dead jobs for their own topic", async () => {
    cluster.broker.send("other", "fine");
    work("other", () => requests.ackMessage);
    sendDead("t", ["a"]);
    const groupsOf = (topic: string) => open("topic", { topic, show: "groups" });
    expect(rowsOf(await groupsOf("other"))[0].Dead).to.equal("0");
    sendDead("other", ["b", "c"]);
    const { head, rows } = (await groupsOf("t")).tables[0];
    const { text, link } = rows[0][head.indexOf("Dead")];
    const page = await open(link.view, link.query);
    expect([text, factsOf(page).Dead, bodiesOf(page)]).to.deep.equal(["1", "1", ["a"]]);
  });

  it("show counts that add up, and the scheduled jobs", async () => {
    for (let n = 0; n < 50; n++) cluster.broker.send("t", `${n}`);
    work("t", (at) => (at % 10 === 0 ? requests.changeInvisibleTime : requests.ackMessage));
    for (let n = 0; n < 7; n++) cluster.broker.send("t", "later", { TIMER_DELAY_MS: "3600000" });
    const counts = { Unfinished: "5", Waiting: "0", "In flight": "0", Retrying: "5", Scheduled: "7" };
    const page = await open("consumer", { group: "w" });
    for (const shown of [factsOf(page), rowsOf(page)[0], rowsOf(await open("consumers"))[0]])
      expect(shown).to.include(counts).and.not.to.have.property("Lag");
    expect(rowsOf(await open("topics")).map(({ Topic, Scheduled }) => Topic + Scheduled)).to.deep.equal([
      "other0",
      "t7",
    ]);
  });

  it("say that a group does not exist, without creating it", async () => {
    expect(await failureOf("consumer", { group: "typo" })).to.include({
      code: "no-such-group",
      message: "There is no consumer group typo.",
    });
    expect(rowsOf(await open("consumers"))).to.deep.equal([]);
  });

  it("show a group that was paused before it consumed anything", async () => {
    const settings = Buffer.from(JSON.stringify({ groupName: "w", consumeEnable: false }));
    cluster.broker.ask(requests.createConsumerGroup, {}, settings);
    expect(rowsOf(await open("consumers"))[0].State).to.equal("paused");
    expect((await open("consumer", { group: "w" })).notices[0].text).to.include("paused");
  });

  it("name a broker group that is down, and mark the sums that lack it", async () => {
    sendDead("t", ["a"]);
    absentGroups = ["b"];
    for (const view of ["topics", "topic", "consumers", "consumer"])
      expect(outagesOf(visitOf(view, {})).map(textOf)).to.deep.equal(["The broker group b is down."]);
    expect(factsOf(await open("topic", { topic: "t" })).Messages).to.equal("≥ 1");
    expect(factsOf(await open("consumer", { group: "w" }))).to.include({ Waiting: "≥ 0", Dead: "≥ 1" });
    expect((await failureOf("topic", { topic: "of-b" })).message).to.include(
      "a broker group that is down: b",
    );
  });

  it("quote the id that a producer has chosen, and offer none with control characters", async function () {
    needsUnix(this, "sh");
    const ids = ["it's $(echo 1); `echo 2`", "a\u001b[2Jb"];
    for (const id of ids) sendDead("t", ["x"], { UNIQ_KEY: id });
    const wordsOf = async (offset: string) => {
      const { passages } = await open("message", { topic: "%DLQ%w", broker: "g", queue: "0", offset });
      expect(passages[0].text).to.equal('Error: no "route"\nto host');
      const { text } = passages.find(({ kind }) => kind === "command");
      return execFileSync("sh", ["-c", `printf '%s\\n' ${text}`], { encoding: "utf8" })
        .split("\n")
        .slice(2, -3);
    };
    expect(await wordsOf("0")).to.deep.equal(["replay", "w", "--id", ids[0]]);
    expect(await wordsOf("1")).to.deep.equal(["replay", "w"]);
  });

  it("start a topic's tail again if the topic is shorter than its cursor", async () => {
    cluster.broker.send("t", "new");
    const tail = tails.get("topic")(visitOf("topic", { topic: "t", after: "g=70" }));
    expect((await tail.next()).value.rows.map((row) => row.at(-1).text)).to.deep.equal(["new"]);
  });

  it("resume a topic's tail after its cursor, and note what it skips", async () => {
    const next = async (after?: string) => {
      const query = { topic: "orders", ...(after && { after }) };
      for await (const event of tails.get("topic")(visitOf("topic", query))) return event;
    };
    const send = (count: number) => {
      for (let n = 0; n < count; n++) cluster.broker.send("orders", `${n}`, {}, { e: `${n % 3}` });
    };
    send(30);
    const first = await next();
    send(60);
    const second = await next(first.cursor);
    send(201);
    const third = await next(second.cursor);
    const shown = [first, second, third, await next(third.cursor)];
    expect(shown.map(({ rows, isAfterGap }) => [rows.length, isAfterGap]).join(" ")).to.equal(
      "20,false 60,false 200,true 0,false",
    );
    expect(second.rows.map((row) => Number(row.at(-1).text))).to.deep.equal([...new Array(60).keys()]);
  });
});
