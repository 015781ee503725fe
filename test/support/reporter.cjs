// Mocha's spec reporter, followed by the slowest tests, the skipped tests, and the last line `N passed, N failed`.
const { reporters } = require("mocha");

const slowestShown = 10;

/** The reason for a skip is in the title of the test or of an enclosing suite: see skip.ts. */
function describeSkip(test) {
  const title = test.fullTitle();
  return title.includes("(skipped: ") ? title : `${title}: NO REASON GIVEN`;
}

module.exports = class Reporter extends reporters.Spec {
  constructor(runner, options) {
    super(runner, options);
    this.skipped = [];
    this.slow = [];
    runner.on("pending", (test) => this.skipped.push(describeSkip(test)));
    runner.on("pass", (test) => {
      if (test.duration >= 1_000) this.slow.push({ ms: test.duration, title: test.fullTitle() });
    });
  }

  epilogue() {
    super.epilogue();
    const { passes, failures, pending } = this.stats;
    for (const { ms, title } of this.slow.sort((a, b) => b.ms - a.ms).slice(0, slowestShown))
      process.stdout.write(`SLOW ${(ms / 1_000).toFixed(1)} s ${title}\n`);
    for (const line of this.skipped) process.stdout.write(`SKIPPED ${line}\n`);
    const skipped = pending > 0 ? `, ${pending} skipped` : "";
    process.stdout.write(`${passes} passed, ${failures} failed${skipped}\n`);
  }
};
