module.exports = {
  ...require("../../.mocharc.json"),
  parallel: true,
  jobs: 2,
  spec: ["test/**/*.test.ts"],
  ignore: ["test/backends/**", "test/e2e/**", "test/interop/**", "test/simulate/**"],
  fgrep: "@slow",
  invert: true,
};
