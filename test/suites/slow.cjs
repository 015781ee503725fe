module.exports = {
  ...require("../../.mocharc.json"),
  parallel: true,
  jobs: 2,
  spec: ["test/**/*.test.ts"],
  ignore: ["test/e2e/**", "test/interop/**"],
  fgrep: "@slow",
  timeout: 60_000,
};
