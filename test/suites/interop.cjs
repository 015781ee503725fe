module.exports = {
  ...require("../../.mocharc.json"),
  spec: ["test/interop/**/*.test.ts"],
};
