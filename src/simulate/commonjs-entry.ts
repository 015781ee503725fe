/**
 * What `require("quorumlog/simulate")` loads, once the build has converted it to CommonJS. Jest's own `require`
 * cannot load ES modules, so this uses that of Node.js.
 */
import { runInThisContext } from "node:vm";

const load = (runInThisContext("process") as NodeJS.Process)
  .getBuiltinModule("module")
  .createRequire(__filename);
module.exports = load("./simulate.js");
load("./jest.js").joinJest(globalThis);
