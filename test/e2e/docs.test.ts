import { expect } from "chai";
import { skipLoudly } from "../support/skip.ts";
import { sourcesUnder } from "../support/sources.ts";
import { commandsOf, programsOf } from "./support/documents.ts";
import { runProgram, Terminal } from "./support/terminal.ts";

/** Commands that are not run here, each with the reason. */
const skipped: readonly { readonly command: RegExp; readonly reason: string }[] = [
  { command: /^npm (ci|test|run test:simulate)\b/, reason: ".ci/run runs it; running it here would recurse" },
  {
    command:
      /^npm run soak -- (backup|gaps|failover|broker-backlog|broker-kills|restart|retention|members|cluster-upgrade --only \w+|backpressure|disk-full|overload)( --seconds \d+)?$/,
    reason: "it kills, suspends and overloads its own servers, and takes 30 s even in its short form",
  },
  {
    command: /^npm run soak -- (bookies|ledgers|lifecycle|rolling-restart|streams)$/,
    reason: "it waits for session timeouts and audits, and takes over a minute even in its short form",
  },
  {
    command: /^npm run bench -- broker$/,
    reason: "it compares with Apache's brokers, which need java and mvn",
  },
  {
    command: /^npm run bench -- sim --peers$/,
    reason: "it builds third-party programs, which takes minutes",
  },
  { command: /^bin\/dlog-daemon\.sh /, reason: "test/e2e/dlog-daemon.test.ts runs it" },
  {
    command: /^node node_modules\/quorumlog\//,
    reason: "it needs a project that has installed the package, as in test/e2e/package-check.mjs",
  },
  { command: /^npm pack$/, reason: "test/e2e/package-check.mjs packs and installs it" },
  { command: /^npx mocha "test\//, reason: "npm test runs it" },
  {
    command: /^bin\/quorumlog recover /,
    reason: "test/e2e/recover.test.ts runs it on stopped nodes",
  },
  {
    command: /^npm run sim -- --scenario dist\/examples\/hasty-office\.js /,
    reason: "it exits with 1; test/e2e/ticket-office.test.ts runs it",
  },
  {
    command: /^npm run sim -- --scenario dist\/examples\/forgetful-store\.js /,
    reason: "it exits with 1; test/e2e/key-value-store.test.ts runs it",
  },
  {
    command: /^npm run (check|hunt) |^npm run check$/,
    reason: "it runs this test, or runs for many minutes; test/tools/check covers it",
  },
  { command: /^\.ci\/run$/, reason: "it runs this test" },
  {
    command: /^npm run mutants( -- --shrink)?$/,
    reason: "running all mutants takes many minutes; the README test runs one",
  },
  { command: /^npm run mutants -- --only /, reason: "the README test runs it with another mutant" },
  {
    command: /^npm run mutants -- --dir my-mutants/,
    reason: "test/tools/mutants/main.test.ts runs it on an existing directory",
  },
];

/** Documents whose examples are run by the tests that start the services they need. */
const runElsewhere = [
  "docs/operate/backup.md", // test/e2e/backup.test.ts, test/e2e/backup-cluster.test.ts
  "docs/reference/commands.md", // test/e2e/package-check.mjs
  "docs/start/install.md", // test/e2e/package-check.mjs
  "docs/develop/testing.md", // test/e2e/package-check.mjs
  "docs/start/tour.md", // test/e2e/readme.test.ts
  "docs/start/distributedlog.md", // test/e2e/start-pages.test.ts
  "docs/start/dledger.md", // test/e2e/start-pages.test.ts
  "docs/operate/separate-servers.md", // test/e2e/deployment-document.test.ts
  "docs/operate/upgrade.md", // test/soak/cluster-upgrade.ts
  "docs/develop/streams.md", // test/e2e/streams.test.ts
  "docs/develop/ledgers.md", // test/e2e/streams.test.ts
  "docs/develop/events.md", // test/e2e/events-page.test.ts
  "docs/develop/bullmq.md", // test/e2e/package-check.mjs, test/e2e/bullmq.test.ts, test/simulate/bullmq.test.ts
  "docs/develop/queues.md", // test/e2e/broker/queues-page.test.ts
  "docs/develop/locks.md", // test/e2e/locks-page.test.ts
  "docs/simulate/services.md", // test/simulate/tutorial.test.ts
  "docs/simulate/databases.md", // the tests of each database in test/simulate
  "docs/simulate/tutorial.md", // test/databases/postgres-tutorial.test.ts
  "docs/simulate/races.md", // test/databases/races-tutorial.test.ts
  "docs/simulate/races-background.md", // test/databases/races-tutorial.test.ts
  "docs/simulate/races-command.md", // test/simulate/races-command.test.ts
  "docs/operate/migrate.md", // test/interop/bookkeeper/apache-servers.test.ts
];

const oneTurn = " --seconds 0.2 --rounds 1 --warm-up 0 --alone";

/**
 * Benchmark results are meaningless here, and `npm test` already runs short soaks. These only have to run.
 */
const shorter: readonly (readonly [command: RegExp, more: string])[] = [
  [/^npm run bench -- summary$/, `${oneTurn} --only append-cold`],
  [/^npm run bench -- append$/, `${oneTurn} --bytes 1024 --in-flight 256`],
  [/^npm run bench -- metadata$/, `${oneTurn} --servers 1 --in-flight 100`],
  [/^npm run bench -- znodes$/, " --count 1000 --alone"],
  [/^npm run bench -- ledger$/, `${oneTurn} --in-flight 1`],
  [/^npm run bench -- stream$/, `${oneTurn} --streams 1 --in-flight 1`],
  [/^npm run bench -- queue$/, `${oneTurn} --in-flight 64`],
  [/^npm run bench -- jobs$/, `${oneTurn} --concurrency 10`],
  [/^npm run bench -- jobs-backlog$/, " --jobs 1000 --alone"],
  [/^npm run bench -- events$/, " --events 100"],
  [/^npm run bench -- wide$/, " --only locks --percent 2 --rounds 1"],
  [/^npm run bench -- sim$/, " --short"],
  [/^npm run bench -- simulate /, " --rounds 1 --short"],
  [/^npm run soak -- fuzz( --short --json)?$/, " --short --inputs 200 --decoder peer-list"],
  [/^npm run soak -- crash-states$/, " --short --script 'a roll'"],
  [/^npm run soak -- [a-z-]+$/, " --short"],
];

/** Commands that take minutes as the manual shows them. */
const lengthy = /^npm run (bench|soak) -- (?!.*--help)/;

/** A benchmark fails if it is faster than its disk probe, which a busy disk can slow down. */
const unsynced = /^FAILED .*something is not synced$/m;

const needsNodes = /\b(bin\/quorumlog log|curl|kill)\b/;

describe("e2e: the documents", () => {
  /** Run by readme.test.ts. */
  const ofReadme = new Set(["README.md", "docs/start/tour.md"].flatMap(commandsOf).map(({ text }) => text));
  // `npm run check` tests one document at a time.
  const chosen = process.env["DOCUMENT"];
  const pages = () => sourcesUnder("docs", (name) => name.endsWith(".md")).map(({ path }) => path);

  for (const document of chosen === undefined ? [...pages(), "scenarios/README.md"] : [chosen]) {
    if (runElsewhere.includes(document)) continue;
    const commands = commandsOf(document).filter(({ text, inProse }) => !(inProse && ofReadme.has(text)));
    const programs = programsOf(document);
    if (commands.length + programs.length === 0) continue;
    describe(document, () => {
      let terminal: Terminal;
      before(async () => {
        terminal = await Terminal.open();
        const startsThem = commands[0]?.text === "npm start";
        const wanted = programs.length > 0 || commands.some(({ text }) => needsNodes.test(text));
        if (wanted && !startsThem) await terminal.type("npm start");
      });
      after(() => terminal.close());

      const seen = new Set<string>();
      for (const { text, line } of commands) {
        if (seen.has(text)) continue;
        seen.add(text);
        it(`line ${line}: ${text}`, async function () {
          const reason = skipped.find(({ command }) => command.test(text))?.reason;
          if (reason !== undefined) skipLoudly(this, reason);
          const more = shorter.find(([command]) => command.test(text))?.[1] ?? "";
          if (lengthy.test(text)) expect(more, "add the command to `shorter` or `skipped`").not.to.equal("");
          const ran = await terminal.type(`${text}${more}`);
          if (ran === undefined) return;
          if (unsynced.test(ran.stdout.toString()))
            skipLoudly(this, "the benchmark's disk probe is unreliable while other tests use the disk");
          const output = `${ran.stderr}${ran.stdout.toString().slice(-2_000)}`;
          expect(ran.code, output).to.equal(/ --follow\b/.test(text) ? 130 : 0);
        });
      }

      for (const { text, line } of programs)
        it(`line ${line}: the program`, async () => {
          const ran = await runProgram(text, terminal.peers);
          expect(ran.code, ran.stderr).to.equal(0);
        });
    });
  }
});
