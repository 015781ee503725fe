module.exports = {
  ...require("../../.mocharc.json"),
  spec: ["test/backends/*.test.ts"],
  timeout: 600_000,
};
