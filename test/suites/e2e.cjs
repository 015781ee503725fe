module.exports = {
  ...require("../../.mocharc.json"),
  parallel: true,
  // These tests wait for about half of their time, so two would leave two cores partly idle.
  jobs: 3,
  spec: ["test/e2e/**/*.test.ts"],
};
