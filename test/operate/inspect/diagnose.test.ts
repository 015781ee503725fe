import { expect } from "chai";
import * as fc from "fast-check";
import { coloursFor } from "#cli/command/colours";
import { overviewText } from "#cli/status/render";
import { overviewOf } from "#operate/inspect/diagnose/overview";
import type { Snapshot } from "#operate/inspect/snapshot";
import { verdictOf } from "#operate/inspect/verdict";
import { parseReport } from "#prod/runtime/status/report";
import {
  ailments,
  bookieOf,
  clusterOf,
  failed,
  groupOf,
  serverAt,
  snapshotOf,
  withRaft,
} from "./snapshots.ts";

const three = ["voter", "voter", "voter"] as const;
const reasons = (snapshot: Snapshot, ...names: string[]): string =>
  verdictOf(snapshot, names).reasons.join("\n");
const codes = (snapshot: Snapshot): string[] => overviewOf(snapshot).problems.map(({ code }) => code);

const ailment = fc.option(fc.constantFrom(...Object.keys(ailments)), { nil: undefined, freq: 2 });
const member = fc.record({
  membership: fc.constantFrom("voter", "voter", "voter", "learner", "observer"),
  ailment: fc.oneof(fc.constant(undefined), ailment),
  isStopped: fc.nat(3).map((n) => n === 0),
});
/** The first member is the leader. */
const members = fc
  .array(member, { minLength: 1, maxLength: 7 })
  .map(([first, ...rest]) => [{ ...first, membership: "voter" }, ...rest]);

function snapshotWith(all: readonly { membership: string; ailment?: string }[]): Snapshot {
  const group = groupOf(all.map(({ membership }) => membership));
  const servers = group.servers.map((server, n) => ailments[all[n].ailment]?.(server) ?? server);
  return snapshotOf({ groups: [{ ...group, servers }] });
}

describe("whether members of a group are safe to stop", () => {
  it("does not depend on entries that no member has, which are a critical problem", () => {
    const group = groupOf(three);
    const lost = [{ first: 10, last: 19 }];
    const withMissing = (last: number): Snapshot => {
      const servers = group.servers.map((server) =>
        withRaft(server, { missing: [{ first: 10, last }], lost }),
      );
      return snapshotOf({ groups: [{ ...group, servers }] });
    };
    expect([reasons(withMissing(19), "n1"), codes(withMissing(19))]).to.deep.equal(["", ["entries-lost"]]);
    expect(reasons(withMissing(25), "n1")).to.include("n2 lacks entries 20 to 25");
    expect(codes(withMissing(25))).to.include("incomplete");
  });

  it("is yes exactly if the leader reports, and a majority of the voters remains and is healthy", async () => {
    const seen = new Set<boolean>();
    await fc.assert(
      fc.property(members, (all) => {
        const names = all.flatMap(({ isStopped }, n) => (isStopped ? [`n${n}`] : []));
        fc.pre(names.length > 0);
        const voters = all.filter(({ membership }) => membership === "voter");
        const left = voters.filter(({ isStopped, ailment }) => !isStopped && ailment === undefined);
        const hasLeader = !["down", "silent", "refused", "old"].includes(all[0].ailment);
        const { safe } = verdictOf(snapshotWith(all), names);
        seen.add(safe);
        expect(safe).to.equal(hasLeader && 2 * left.length > voters.length);
      }),
      { numRuns: 300 },
    );
    expect(seen.size).to.equal(2);
  });

  it("is no under a deposed leader, during a change of members, and if only read-only voters remain", () => {
    const group = groupOf(three);
    const changed = (change: (server, n: number) => object): Snapshot =>
      snapshotOf({
        groups: [
          { ...group, servers: group.servers.map((server, n) => withRaft(server, change(server, n))) },
        ],
      });
    expect(
      reasons(
        changed((_, n) => (n === 2 ? { term: 4 } : {})),
        "n2",
      ),
    ).to.contain("no leader");
    expect(
      reasons(
        changed((_, n) => (n > 0 ? { intake: "read-only" } : {})),
        "n0",
      ),
    ).to.contain("read-only");
    const demoted = ({ report }) => ({
      members: report.raft.members.with(2, { node: "n2", isVoter: false }),
    });
    expect(reasons(changed(demoted), "n1")).to.contain("are changing");
  });
});

describe("whether bookies are safe to stop", () => {
  const ledger = fc
    .tuple(fc.shuffledSubarray([0, 1, 2, 3, 4], { minLength: 1 }), fc.nat(4), fc.nat(4))
    .chain(([ensemble, lessWrite, lessAck]) => {
      const writeQuorumSize = Math.max(1, ensemble.length - (lessWrite % 3));
      return fc.constantFrom("open", "settled", "audited").map((state) => ({
        ensembleSize: ensemble.length,
        writeQuorumSize,
        ackQuorumSize: Math.max(1, writeQuorumSize - (lessAck % 3)),
        bookies: ensemble.map((n) => `h${n}:3181`),
        state,
        ledgerId: "7",
      }));
    });
  const subsets = <T>(items: readonly T[], size: number): T[][] =>
    size === 0
      ? [[]]
      : items.flatMap((item, at) => subsets(items.slice(at + 1), size - 1).map((rest) => [item, ...rest]));

  it("is yes exactly if every entry keeps a copy wherever it was acknowledged, and every writer can continue", async () => {
    const five = [0, 1, 2, 3, 4].map((n) => bookieOf(n));
    const stopped = fc.subarray(
      five.map(({ name }) => name),
      { minLength: 1, maxLength: 3 },
    );
    await fc.assert(
      fc.property(fc.array(ledger, { maxLength: 2 }), stopped, (ledgers, names) => {
        const survives = ({ bookies, state, writeQuorumSize, ackQuorumSize }): boolean => {
          const isUp = (bookie: string): boolean => !names.includes(bookie);
          const writeSets = bookies.map((_, at) => [...bookies, ...bookies].slice(at, at + writeQuorumSize));
          const copies = state === "audited" ? writeQuorumSize : ackQuorumSize;
          const isReadable = writeSets.every((set) => subsets(set, copies).every((held) => held.some(isUp)));
          const continues = writeSets.every((set) => set.filter(isUp).length >= ackQuorumSize);
          return (
            isReadable && (state !== "open" || continues || five.length - names.length >= bookies.length)
          );
        };
        const snapshot = snapshotOf({ bookieClusters: [clusterOf(five, ledgers)] });
        expect(verdictOf(snapshot, names).safe).to.equal(ledgers.every(survives));
      }),
      { numRuns: 300 },
    );
  });

  it("is no while any evidence is missing or bad", () => {
    const why = (third, placements: unknown = [], first = bookieOf(0)): string =>
      reasons(
        snapshotOf({ bookieClusters: [clusterOf([first, bookieOf(1), third], placements)] }),
        "h0:3181",
      );
    expect(why(bookieOf(2))).to.equal("");
    expect(why(bookieOf(2, { underReplicatedLedgers: undefined }))).to.contain("not known yet");
    expect(why(bookieOf(2, { underReplicatedLedgers: 4 }))).to.contain(
      "4 ledgers of /ledgers are under-replicated",
    );
    expect(why(failed(bookieOf(2)))).to.contain("h2:3181 is down");
    expect(why({ ...bookieOf(2), registration: "unknown" })).to.contain("not registered");
    expect(why(bookieOf(2), "access was denied")).to.contain("could not be read: access was denied");
    expect(why(bookieOf(2), [], { ...bookieOf(0), isDecommissioning: true })).to.contain("decommissioned");
  });

  it("is no if the write proxies could not start a segment", () => {
    const why = (ackQuorumSize: number): string => {
      const proxy = serverAt("write-proxy", "p:1", {
        quorums: { ensembleSize: 3, writeQuorumSize: 3, ackQuorumSize },
      });
      const namespaces = [
        { path: "/s", metadata: "zk:2181", root: "/ledgers", hasHadProxies: true, servers: [proxy] },
      ];
      const bookieClusters = [
        clusterOf(
          [0, 1, 2].map((n) => bookieOf(n)),
          [],
        ),
      ];
      return reasons(snapshotOf({ namespaces, bookieClusters }), "h0:3181");
    };
    expect(why(2)).to.equal("");
    expect(why(3)).to.contain("Streams need 3 of 3 bookies");
  });
});

describe("whether proxies, name servers and machines are safe to stop", () => {
  it("is no for the last proxy that is ready", () => {
    const [a, b] = [serverAt("broker-proxy", "a:1"), serverAt("broker-proxy", "b:1")];
    expect(reasons(snapshotOf({ brokerProxies: [a, b] }), "a:1")).to.equal("");
    expect(reasons(snapshotOf({ brokerProxies: [a, b] }), "a:1", "b:1")).to.contain("No other gRPC proxy");
    expect(reasons(snapshotOf({ brokerProxies: [a, failed(b, "silent")] }), "a:1")).to.contain(
      "b:1 does not respond",
    );
  });

  it("is no for a name server until another knows the brokers, and serves every proxy", () => {
    const groups = [{ ...groupOf(three), role: "broker" }];
    const brokers = [0, 1, 2].map((n) => ({ group: "default", address: `h${n}:1`, isLeader: n === 0 }));
    const why = (known: unknown[], used: string[]): string => {
      const nameServers = [
        { ...serverAt("name-server", "a:1"), brokers },
        { ...serverAt("name-server", "b:1"), brokers: known },
      ];
      const brokerProxies = [serverAt("broker-proxy", "p:1", { nameServers: used })];
      return reasons(snapshotOf({ groups, nameServers, brokerProxies }), "a:1");
    };
    expect(why(brokers, ["a:1", "b:1"])).to.equal("");
    expect(why(brokers.slice(1), ["a:1", "b:1"])).to.contain("n0 is not registered with another name server");
    expect(why(brokers, ["a:1"])).to.contain("uses no other name server");
  });

  it("judges all processes of a machine together, under any of its names", () => {
    const group = groupOf(three);
    const moved = { ...group.servers[2], report: { ...group.servers[2].report, machine: "machine-h1" } };
    const shared = snapshotOf({ groups: [{ ...group, servers: group.servers.with(2, moved) }] });
    for (const name of ["h1", "H2", "machine-h1"])
      expect(reasons(shared, name), name).to.contain("lose its quorum");
    for (const name of ["h0", "n1", "h2:1"]) expect(reasons(shared, name), name).to.equal("");
  });

  it("explains a no for addresses that share a host name, and for a name that would need resolving", () => {
    const group = groupOf(three);
    const moved = { ...group.servers[2], report: { ...group.servers[2].report, machine: "machine-h1" } };
    const shared = snapshotOf({ groups: [{ ...group, servers: group.servers.with(2, moved) }] });
    expect(reasons(shared, "h1")).to.contain(
      "The servers at h1 and h2 report the same host name, machine-h1, so they count as one machine.",
    );
    expect(reasons(shared, "n1", "n2"))
      .to.contain("lose its quorum")
      .and.not.contain("host name");
    expect(reasons(shared, "alias.example")).to.contain("Names are not resolved");
  });

  it("is no for an unknown name, and for a machine while part of the cluster was not examined", () => {
    const gaps = [{ roles: ["bookie"], text: "Bookies cannot be listed.", advice: "" }];
    const snapshot = snapshotOf({ groups: [groupOf(three)], gaps });
    expect(verdictOf(snapshot, ["n1", "n9"])).to.deep.include({ safe: false, unknown: ["n9"] });
    expect(reasons(snapshot, "h1")).to.equal("Bookies cannot be listed.");
    expect(reasons(snapshot, "n1")).to.equal("");
  });
});

describe("the problems of a cluster", () => {
  it("do not advise making a restored node writable while it waits for its former members", () => {
    const group = groupOf(["voter"]);
    const held = withRaft(group.servers[0], { intake: "read-only" }, ["it waits for n1"]);
    const servers = [{ ...held, report: { ...held.report, notReadyCodes: ["rival"] } }];
    const { problems } = overviewOf(snapshotOf({ groups: [{ ...group, servers }] }));
    expect(problems.map(({ code }) => code)).to.deep.equal(["no-writes", "not-ready"]);
    expect(JSON.stringify(problems)).to.contain("after a restore").but.not.contain("readonly");
  });

  it("include a broker that has every entry, but has not indexed them", () => {
    const group = groupOf(three);
    const [first, ...others] = group.servers;
    const unindexed = { ...first, report: { ...first.report, broker: { indexGaps: 1 } } };
    const snapshot = snapshotOf({ groups: [{ ...group, servers: [unindexed, ...others] }] });
    expect(codes(snapshot)).to.deep.equal(["incomplete"]);
  });

  it("include the limits at which a log refuses the jobs of BullMQ", () => {
    const severitiesWith = (limits) => {
      const group = groupOf(three);
      const jobs = { jobs: { completed: 80, failed: 0 }, recordsMax: 100, ...limits };
      const servers = group.servers.map((server) => ({ ...server, report: { ...server.report, jobs } }));
      return overviewOf(snapshotOf({ groups: [{ ...group, servers }] })).problems.map(
        ({ severity, code }) => `${severity} ${code}`,
      );
    };
    expect(severitiesWith({ records: 84 })).to.deep.equal([]);
    expect(severitiesWith({ records: 85 })).to.deep.equal(["warning records-full"]);
    expect(severitiesWith({ records: 100, isDiskShort: true })).to.deep.equal([
      "critical disk-full",
      "critical records-full",
    ]);
  });

  it("include a consumer group that has reached its limit of unacknowledged messages", () => {
    const group = groupOf(three);
    const [first, ...others] = group.servers;
    const broker = { stoppedGroups: [{ group: "billing", topic: "orders", limit: 5 }] };
    const servers = [{ ...first, report: { ...first.report, broker } }, ...others];
    const snapshot = snapshotOf({ groups: [{ ...group, servers }] });
    expect(codes(snapshot)).to.deep.equal(["group-stopped"]);
    expect(overviewOf(snapshot).problems[0].text).to.match(/billing .* orders .* 5 unacknowledged/);
    broker.stoppedGroups[0].longestKey = { name: "acme\n", blocked: 4 };
    expect(overviewOf(snapshot).problems[0].text).to.include('4 messages waiting behind the key "acme\\n"');
  });

  describe("about retention", () => {
    const problemsWith = (retention) => {
      const group = groupOf(three);
      const [first, ...others] = group.servers;
      const facts = { nameServers: ["a:1", "b:2"], broker: { address: "c:3", retention } };
      const servers = [{ ...first, report: { ...first.report, ...facts } }, ...others];
      return overviewOf(snapshotOf({ groups: [{ ...group, servers }] })).problems;
    };

    it("name whole commands that discard a backlog", () => {
      const commandsFor = (group: string, topic: string) =>
        problemsWith({ overdue: [{ group, topic, messages: 1, bytes: 1e9 }] })[0].advice.match(/`.*?`/g);
      expect(commandsFor("g|h", "t")).to.deep.equal([
        "`mqadmin skipAccumulatedMessage -g 'g|h' -t t -n 'a:1;b:2'`",
        "`mqadmin deleteSubGroup -g 'g|h' -r true -b c:3 -n 'a:1;b:2'`",
      ]);
      expect(commandsFor("", "t")).to.deep.equal(["`quorumlog topic delete t --name-server 'a:1;b:2'`"]);
      expect(commandsFor("g", "%RETRY%g")).to.deep.equal([
        "`quorumlog topic delete %RETRY%g --name-server 'a:1;b:2'`",
      ]);
    });

    it("include a leader that cannot delete expired entries", () => {
      const [{ code, text, advice }] = problemsWith({
        held: { cause: "one is unreadable", remedy: "Check" },
      });
      expect([code, advice]).to.deep.equal(["retention-held", "Check."]);
      expect(text).to.contain("and one is unreadable.");
    });
  });

  it("are absent exactly if every member is healthy, and critical if no majority can store entries", async () => {
    await fc.assert(
      fc.property(members, (all) => {
        const { health, problems } = overviewOf(snapshotWith(all));
        expect(health === "healthy").to.equal(all.every(({ ailment }) => ailment === undefined));
        const voters = all.filter(({ membership }) => membership === "voter");
        const out = voters.filter(({ ailment }) =>
          ["down", "silent", "wiped", "corrupt", "failed"].includes(ailment),
        );
        if (2 * out.length >= voters.length) expect(problems[0]).to.include({ code: "no-quorum" });
        const stuck = voters.filter(({ ailment }) => ["full", "stalled", "partitioned"].includes(ailment));
        if (2 * (out.length + stuck.length) >= voters.length) expect(health).to.equal("unavailable");
        else if (all[0].ailment === undefined) expect(health).to.not.equal("unavailable");
        for (const { text, advice } of problems)
          expect(`${text} ${advice}`)
            .to.match(/^[A-Z].*\. .*\.$/)
            .and.not.match(/undefined|NaN/);
      }),
      { numRuns: 200 },
    );
  });

  it("include disks, certificates, versions, copies and missing routes", () => {
    const disk = { totalBytes: 100, freeBytes: 9, stalledSeconds: 0 };
    const nameServer = serverAt("name-server", "a:1", {
      disk,
      certificateDays: 3,
      version: "2",
      absentGroups: ["g"],
    });
    const bookieClusters = [clusterOf([bookieOf(0, { underReplicatedLedgers: 2, corruptLedgers: 1 })])];
    const namespaces = [{ path: "/s", metadata: "", root: undefined, hasHadProxies: true, servers: [] }];
    expect(
      codes(snapshotOf({ nameServers: [{ ...nameServer, brokers: [] }], bookieClusters, namespaces })),
    ).to.deep.equal([
      "no-write-proxy",
      "group-absent",
      "disk-space",
      "certificate",
      "under-replicated",
      "corrupt",
      "mixed-versions",
    ]);
  });

  it("distinguish unreadable ledgers from those with fewer copies", () => {
    const found = (underReplicatedLedgers: number, unreadableLedgers: number) => {
      const bookies = [0, 1, 2].map((n) => bookieOf(n, { underReplicatedLedgers, unreadableLedgers }));
      return codes(snapshotOf({ bookieClusters: [clusterOf(bookies)] }));
    };
    expect([found(2, 0), found(2, 1), found(2, 2)]).to.deep.equal([
      ["under-replicated"],
      ["unreadable", "under-replicated"],
      ["unreadable"],
    ]);
  });

  it("include an unfinished restore, and streams beyond their retention", () => {
    const bookieClusters = [{ ...clusterOf([bookieOf(0)]), isRestoring: true }];
    const servers = [serverAt("write-proxy", "a:1", { overdueStreams: { count: 2, examples: ["s"] } })];
    const namespaces = [{ path: "/s", metadata: "", root: undefined, hasHadProxies: true, servers }];
    expect(codes(snapshotOf({ bookieClusters, namespaces }))).to.include.members([
      "restoring",
      "beyond-retention",
    ]);
  });

  it("are printed without a server's control characters", () => {
    const brokerProxies = [
      serverAt("broker-proxy", "a\x1b[2J:1", { version: "\x07", notReady: ["\x1b[31m"] }),
    ];
    const text = overviewText(overviewOf(snapshotOf({ brokerProxies })), coloursFor(process.stdout, false));
    expect(text.replaceAll("\n", ""))
      .to.contain("not ready")
      .and.not.match(/\p{Cc}/u);
  });
});

describe("a server's report", () => {
  it("is accepted with fields of later versions, and rejected if a field has the wrong type", () => {
    const { report } = groupOf(three).servers[0];
    expect(parseReport(JSON.stringify({ ...report, later: 1 }))?.raft).to.deep.equal(report.raft);
    for (const text of [
      "",
      "null",
      "[]",
      "{",
      JSON.stringify({ ...report, raft: { ...report.raft, term: "3" } }),
    ])
      expect(parseReport(text), text).to.equal(undefined);
  });
});

describe("the wording of the status", () => {
  const advice = (snapshot: Snapshot): string =>
    overviewOf(snapshot)
      .problems.flatMap((problem) => (problem.code === "down" ? [problem.advice] : []))
      .join("\n");

  it("suggests an empty directory only while the group has a quorum", () => {
    const withDown = (size: number, down: number): Snapshot =>
      snapshotWith(
        Array.from({ length: size }, (_, n) => ({
          membership: "voter",
          ailment: n >= size - down ? "down" : undefined,
        })),
      );
    expect(advice(withDown(3, 1))).to.contain("empty directory");
    for (const snapshot of [withDown(3, 2), withDown(1, 1)])
      expect(advice(snapshot)).to.contain("Keep its directory").and.not.contain("empty directory");
  });

  it("promises a takeover only if another write proxy is ready", () => {
    const [first, second] = ["h0:4181", "h1:4181"].map((address) => serverAt("write-proxy", address));
    const withProxies = (...servers): Snapshot =>
      snapshotOf({ namespaces: [{ path: "/streams", servers, hasHadProxies: true }] });
    expect(advice(withProxies(failed(first), second))).to.contain("take over");
    expect(advice(withProxies(failed(first)))).to.equal("Start it.");
  });

  it("says in its last line that the count of servers is incomplete", () => {
    const gaps = [{ roles: [], text: "Nothing is known about h0:2181.", advice: "Check the address." }];
    const overview = overviewOf(snapshotOf({ groups: [groupOf(three)], gaps }));
    expect(overviewText(overview, coloursFor(process.stdout, false)).split("\n").at(-1)).to.equal(
      "Unavailable: 3 of 3 servers ready, but part of the cluster could not be examined.",
    );
  });
});
