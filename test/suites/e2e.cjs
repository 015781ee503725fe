module.exports = {
  ...require("../../.mocharc.json"),
  parallel: true,
  jobs: 2,
  spec: ["test/e2e/**/*.test.ts"],
};
