module.exports = {
  ...require("../../.mocharc.json"),
  parallel: true,
  jobs: 2,
  spec: ["test/**/*.test.ts"],
  ignore: [
    "test/backends/**",
    "test/e2e/**",
    "test/interop/**",
    ...require("./simulate.cjs").spec,
    "test/simulate/**",
  ],
  fgrep: "@slow",
};
