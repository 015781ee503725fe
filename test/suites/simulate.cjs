module.exports = {
  ...require("../../.mocharc.json"),
  parallel: true,
  jobs: 2,
  spec: ["test/simulate/*.test.ts", "test/guest/*.test.ts", "test/cli/simulate.test.ts"],
  ...(process.env.ACCEPTANCE === "full" && { timeout: 1_800_000 }),
};
